import Cluster
import Model
import Platform
import ReplicaControl

/// Where the file of an assign is to be sent.
///
/// A class, so that handing it out with every assign counts one reference, not three.
final class AssignTarget: Sendable {
    let server: ServerKey
    let url: String
    let publicURL: String
    let dataCenter: String
    let grpcPort: Int
    /// `","url":"…","publicUrl":"…","count":`: the middle of an assign's answer.
    let fragment: [UInt8]
    /// Its element of a lookup's `locations`.
    let location: [UInt8]

    init(
        server: ServerKey, url: String, publicURL: String, dataCenter: String = "",
        grpcPort: Int = 0
    ) {
        self.server = server
        self.dataCenter = dataCenter
        self.grpcPort = grpcPort
        self.url = url
        self.publicURL = publicURL
        var json = JSONWriter()
        json.object {
            $0.field("url", url)
            $0.field("publicUrl", publicURL)
            $0.key("count")
        }
        // `{"url":…,"publicUrl":…,"count":}` without its braces, behind a fid that it closes.
        fragment = Array("\",".utf8) + json.bytes.dropFirst().dropLast()
        var list = JSONWriter()
        list.locations([
            ServerLocation(
                url: url, publicURL: publicURL, dataCenter: dataCenter, grpcPort: grpcPort)
        ])
        location = Array(list.bytes.dropFirst().dropLast())
    }
}

/// A volume that takes new files.
struct WritableSlot {
    let volume: VolumeID
    /// Whether at least nine tenths of the limit are used.
    var isCrowded: Bool
    /// Bytes below the size limit, less what was assigned since the last report.
    var remaining: Int64
    /// Bytes that a file of the volume has on average; 0 while it has none.
    var averageFile: Int64
    var servers: ServerList
}

/// Files in a row that go to the same volume: those that are asked for within one tick of a coarse clock.
///
/// Who uploads one file after the other reaches all servers so, whatever the size.
struct AssignRun {
    let volume: VolumeID
    /// Where it was among the writable volumes.
    let position: Int
    /// The tick.
    let time: UInt64
    /// How many more: few, so that the servers of a cluster share what comes within milliseconds.
    var files: Int64 = 128
    /// Bytes that they may have together, by the average of the volume.
    var bytes: Int64 = 4 << 20
}

/// The volumes of one layout: which there are, and which of them take new files.
struct Layout {
    let key: LayoutKey
    /// The volumes that take files, in no order.
    private(set) var slots = PagedArray<WritableSlot>()
    /// Every volume of the layout, with its place in `slots`, or -1.
    private var positions = VolumeTable<Int32>()
    /// The volume that the next files go to.
    private var run: AssignRun?
    /// Bytes that a file had on average in the volume that was heard of last: what a new one will have.
    private var averageFile = Layout.assumedFileBytes
    /// Writable volumes that are nearly full.
    private(set) var crowded = 0
    /// Files were assigned since the last look at growth.
    var isUsed = false
    /// The most roomy volumes there ever were, up to what one growth makes.
    var bestRoomy = 0
    /// More volumes were asked for a moment ago.
    var isGrowthPaused = false
    /// Since when it has had fewer than half of these.
    var fewSince: ContinuousClock.Instant?

    /// Size of an average file when no volume has any yet.
    static let assumedFileBytes: Int64 = 1024

    init(key: LayoutKey) { self.key = key }

    /// Writable volumes with room.
    var roomy: Int { slots.count - crowded }

    /// The numbers of the writable volumes, ascending.
    var writables: [VolumeID] { slots.map(\.volume).sorted() }

    /// Every volume of the layout, writable or not, ascending.
    var volumes: [VolumeID] { positions.keys }

    var volumeCount: Int { positions.count }

    func contains(_ volume: VolumeID) -> Bool { positions[volume] != nil }

    func isWritable(_ volume: VolumeID) -> Bool { position(of: volume) != nil }

    /// Where in ``slots`` a volume is.
    func position(of volume: VolumeID) -> Int? {
        positions[volume].flatMap { $0 < 0 ? nil : Int($0) }
    }

    /// Takes a volume that it does not have, as unwritable.
    mutating func add(_ volume: VolumeID) { positions[volume] = -1 }

    mutating func remove(_ volume: VolumeID) {
        removeWritable(volume)
        positions[volume] = nil
    }

    mutating func setWritable(_ slot: WritableSlot) {
        if let position = position(of: slot.volume) {
            if slots[position].isCrowded { crowded -= 1 }
            slots[position] = slot
        } else {
            positions[slot.volume] = Int32(slots.count)
            slots.append(slot)
        }
        if slot.isCrowded { crowded += 1 }
        if slot.averageFile > 0 { averageFile = slot.averageFile }
        bestRoomy = max(bestRoomy, min(roomy, GrowthRule.volumes(copies: key.replication.copies)))
    }

    /// A volume was deleted, and is not to be replaced.
    mutating func wantFewer() { bestRoomy = max(0, bestRoomy - 1) }

    mutating func removeWritable(_ volume: VolumeID) {
        guard let position = position(of: volume) else { return }
        positions[volume] = -1
        if slots[position].isCrowded { crowded -= 1 }
        let last = slots.removeLast()
        guard last.volume != volume else { return }
        slots[position] = last
        positions[last.volume] = Int32(position)
    }

    /// Picks a volume: of two at random the one with more room, which then serves a run of assigns.
    ///
    /// Two choices keep volumes within a few runs of each other however many there are, without a
    /// sorted structure; even the fullest is picked now and then. What comes in a run arrives
    /// together, and is one batch at the volume, written and synced at once instead of in many small
    /// ones. `time` is that of a coarse clock.
    mutating func pick(
        random: inout some RandomNumberGenerator, time: UInt64 = CoarseClock.nanoseconds
    ) -> Int? {
        guard slots.count > 1 else { return slots.isEmpty ? nil : 0 }
        if let run, run.time == time, run.files > 0, run.bytes > 0, run.position < slots.count,
            slots[run.position].volume == run.volume, !slots[run.position].isCrowded
        {
            return run.position
        }
        let first = Int(random.next(upperBound: UInt64(slots.count)))
        let second = Int(random.next(upperBound: UInt64(slots.count)))
        let choice = roomier(first, second)
        run = AssignRun(volume: slots[choice].volume, position: choice, time: time)
        return choice
    }

    /// Returns the position whose volume has more room; the first one on a tie.
    private func roomier(_ first: Int, _ second: Int) -> Int {
        slots[first].remaining >= slots[second].remaining ? first : second
    }

    /// Fitting volumes that end a search: more than one growth makes, which lie side by side.
    private static let choices = 8

    /// Picks like ``pick(random:time:)`` from the first two positions that `tries` calls of `candidate` give.
    func probe(tries: Int, _ candidate: () -> Int?) -> Int? {
        var found: Int?
        for _ in 0..<(slots.isEmpty ? 0 : tries) {
            guard let probe = candidate() else { continue }
            guard let one = found else {
                found = probe
                continue
            }
            return roomier(one, probe)
        }
        return found
    }

    /// Picks among the volumes with a replica on one of these servers, from the first few after a random place.
    func search(random: inout some RandomNumberGenerator, on servers: Set<ServerKey>) -> Int? {
        guard let least = servers.min(), let most = servers.max(),
            let start = slots.indices.randomElement(using: &random)
        else { return nil }
        var fitting: [Int] = []
        for step in slots.indices {
            let position = (start + step) % slots.count
            let fits = slots[position].servers.contains {
                least <= $0 && $0 <= most && servers.contains($0)
            }
            if fits { fitting.append(position) }
            if fitting.count == Layout.choices { break }
        }
        guard let first = fitting.randomElement(using: &random),
            let second = fitting.randomElement(using: &random)
        else { return nil }
        return roomier(first, second)
    }

    /// Gives files of about `bytes` each to a volume; 0 takes the volume's average.
    ///
    /// In place: a layout costs as much to copy as the rest of an assign.
    mutating func assign(
        _ position: Int, count: UInt64, bytes: UInt64
    ) -> (volume: VolumeID, wantsRoom: Bool) {
        charge(position, count: count, bytes: bytes)
        isUsed = true
        return (slots[position].volume, wantsRoom)
    }

    /// Notes that files of about `bytes` each were assigned; 0 takes the volume's average.
    mutating func charge(_ position: Int, count: UInt64, bytes: UInt64) {
        let usual = slots[position].averageFile
        let each = bytes > 0 ? Int64(clamping: bytes) : usual > 0 ? usual : averageFile
        let (sum, overflow) = each.multipliedReportingOverflow(by: Int64(clamping: count))
        let (rest, underflow) = slots[position].remaining
            .subtractingReportingOverflow(overflow ? .max : sum)
        slots[position].remaining = underflow ? .min : rest
        guard var run, run.volume == slots[position].volume else { return }
        run.files = run.files.subtractingReportingOverflow(Int64(clamping: count)).partialValue
        run.bytes = overflow ? 0 : run.bytes.subtractingReportingOverflow(sum).partialValue
        self.run = run
    }
}

/// How many volumes to make when there are none to write to.
enum GrowthRule {
    /// The usual number, but not more than a part of the `free` slots: other collections need some too, and the
    /// more there are (`others`), the more are to come.
    static func volumes(copies: Int, free: Int, others: Int = 0) -> Int {
        max(1, min(volumes(copies: copies), free / (4 + others) / copies))
    }

    /// More copies mean fewer volumes at once.
    static func volumes(copies: Int) -> Int {
        switch copies {
        case 1: 7
        case 2: 6
        case 3: 3
        default: 1
        }
    }
}
