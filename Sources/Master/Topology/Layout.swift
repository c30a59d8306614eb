import Cluster
package import Model
import Platform
import ReplicaControl

/// The volume server that an assign directs the upload to, with precomputed JSON.
///
/// This is a class so that each assign retains one reference instead of one per field.
final class AssignTarget: Sendable {
    let server: ServerKey
    let url: String
    let publicURL: String
    let dataCenter: String
    let grpcPort: Int
    /// The middle of an assign response: `","url":"…","publicUrl":"…","count":`.
    let fragment: [UInt8]
    /// The server's element in the `locations` array of a lookup response.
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
        // Strip the object's braces, and prepend the quote that closes the preceding file id.
        fragment = Array("\",".utf8) + json.bytes.dropFirst().dropLast()
        var list = JSONWriter()
        list.locations([
            ServerLocation(
                url: url, publicURL: publicURL, dataCenter: dataCenter, grpcPort: grpcPort)
        ])
        location = Array(list.bytes.dropFirst().dropLast())
    }
}

/// A layout's entry for a volume that accepts new files.
package struct WritableSlot {
    let volume: VolumeID
    /// Whether the volume needs a successor, because it is nearly full or was reopened.
    var isCrowded: Bool
    /// The bytes left below the size limit, minus an estimate for recently assigned files.
    var remaining: Int64
    /// The average file size in bytes; 0 for an empty volume.
    var averageFile: Int64
    var servers: ServerList
    /// See ``Intake/closesAt`` and ``Intake/demand``.
    var closesAt = UInt64.max
    var demand = 0.0
}

/// A sequence of assigns that go to the same volume, limited to one tick of a coarse clock.
///
/// The time limit spreads a client's sequential uploads over all servers, whatever the file size.
struct AssignRun {
    /// The constraint that the assigns of the run have in common.
    var place: PlacementConstraint
    let volume: VolumeID
    /// The volume's index in ``Layout/slots`` when the run began.
    let position: Int
    /// The number of files left in the run; kept small so that a burst reaches several servers.
    var files: Int64 = 128
    /// The number of bytes left in the run, based on estimated file sizes.
    var bytes: Int64 = 4 << 20
}

/// The volumes with the same collection, replication, TTL and disk type.
///
/// An assign picks one of the writable volumes. When few of them have room, the leader creates a
/// batch of new ones, which is called a growth.
package struct Layout {
    package let key: LayoutKey
    /// The writable volumes, unordered.
    package private(set) var slots = PagedArray<WritableSlot>()
    /// Maps every volume to its index in `slots`, or to -1 if it is not writable.
    private var positions = VolumeTable<Int32>()
    /// The volumes that the next files go to, with at most one run for each constraint.
    private var runs: [AssignRun] = []
    /// The clock tick in which the runs began.
    private var runTime: UInt64 = 0
    /// The most recently reported average file size, used as the estimate for empty volumes.
    private var averageFile = Layout.assumedFileBytes
    /// The number of writable volumes that are nearly full.
    package private(set) var crowded = 0
    /// Whether a file was assigned while the layout ``isShortOfVolumes``.
    private(set) var wasUsedInShortage = false
    /// The highest value that ``roomy`` has reached, capped at the default number of volumes per
    /// growth.
    ///
    /// If ``roomy`` stays below half of this peak, the leader's periodic check creates volumes to
    /// make up the difference.
    var peakVolumesWithRoom = 0
    /// Whether a growth was already requested because all writable volumes are nearly full.
    ///
    /// This keeps every further assign from requesting one. The leader's periodic check clears the
    /// flag.
    var isGrowthPaused = false
    /// When the leader's periodic check first found that ``wasUsedInShortage``.
    var shortageStart: ContinuousClock.Instant?

    var closed = ClosedVolumes()
    var uploads = UploadRate()
    /// The value of ``roomy`` at the leader's last periodic check, and since when it has been falling.
    private var checkedRoomy = 0
    private var lossStart: ContinuousClock.Instant?
    /// A Unix second before which no writable volume closes by its age.
    private(set) var nextClosing = UInt64.max

    /// The file size to assume while all volumes are empty.
    static let assumedFileBytes: Int64 = 1024

    /// The maximum number of runs in one tick; assigns with further constraints get none.
    static let runLimit = 64

    init(key: LayoutKey) { self.key = key }

    /// The number of writable volumes that are not nearly full.
    var roomy: Int { slots.count - crowded }

    /// Whether ``roomy`` is below half of its peak.
    var isShortOfVolumes: Bool { roomy * 2 < peakVolumesWithRoom }

    /// Returns the time since ``roomy`` began to fall, unless it has risen since.
    mutating func timeSinceLoss(now: ContinuousClock.Instant) -> Duration? {
        if roomy != checkedRoomy { lossStart = roomy < checkedRoomy ? lossStart ?? now : nil }
        checkedRoomy = roomy
        return lossStart.map { now - $0 }
    }

    mutating func endShortage() {
        shortageStart = nil
        wasUsedInShortage = false
    }

    /// The ids of the writable volumes, ascending.
    package var writables: [VolumeID] { slots.map(\.volume).sorted() }

    /// Every volume of the layout, writable or not, ascending.
    package var volumes: [VolumeID] { positions.keys }

    package var volumeCount: Int { positions.count }

    func contains(_ volume: VolumeID) -> Bool { positions[volume] != nil }

    package func isWritable(_ volume: VolumeID) -> Bool { position(of: volume) != nil }

    /// Returns a volume's index in ``slots``; `nil` if it is not writable.
    func position(of volume: VolumeID) -> Int? {
        positions[volume].flatMap { $0 < 0 ? nil : Int($0) }
    }

    /// Adds a new volume, initially not writable.
    mutating func add(_ volume: VolumeID) { positions[volume] = -1 }

    mutating func remove(_ volume: VolumeID) {
        removeWritable(volume)
        closed.set(volume, to: nil)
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
        nextClosing = min(nextClosing, slot.closesAt)
        if slot.averageFile > 0 { averageFile = slot.averageFile }
        peakVolumesWithRoom = max(
            peakVolumesWithRoom, min(roomy, GrowthRule.volumes(copies: key.replication.copies)))
    }

    /// Returns the writable volumes that close by `now`, which the caller has to refresh.
    mutating func takeDue(at now: UInt64) -> [VolumeID] {
        nextClosing = slots.lazy.map(\.closesAt).filter { $0 > now }.min() ?? .max
        return slots.filter { $0.closesAt <= now }.map(\.volume)
    }

    /// The number of volumes with room that the uploads justify, if the volumes close by their age.
    ///
    /// More would each close while they are still small.
    var volumesInDemand: Int {
        let most = GrowthRule.volumes(copies: key.replication.copies)
        return Int(min(slots.reduce(0) { $0 + $1.demand }, Double(most)))
    }

    /// Lowers ``peakVolumesWithRoom``, so that a growth does not replace a deleted volume.
    mutating func lowerGrowthTarget() { peakVolumesWithRoom = max(0, peakVolumesWithRoom - 1) }

    mutating func removeWritable(_ volume: VolumeID) {
        guard let position = position(of: volume) else { return }
        positions[volume] = -1
        if slots[position].isCrowded { crowded -= 1 }
        let last = slots.removeLast()
        guard last.volume != volume else { return }
        slots[position] = last
        positions[last.volume] = Int32(position)
    }

    /// Returns the position of the volume for the next assign; `time` comes from a coarse clock.
    ///
    /// Of two random volumes, the one with more room wins ("power of two choices"). This balances
    /// any number of volumes without a sorted structure, and still picks the fullest occasionally.
    /// The winner serves a whole ``AssignRun``, whose uploads arrive together and can be written
    /// and synced as one batch.
    mutating func pick(
        random: inout some RandomNumberGenerator, time: UInt64 = CoarseClock.nanoseconds
    ) -> Int? {
        guard slots.count > 1 else { return slots.isEmpty ? nil : 0 }
        if let position = continueRun(on: PlacementConstraint(), time: time) { return position }
        let first = Int(random.next(upperBound: UInt64(slots.count)))
        let second = Int(random.next(upperBound: UInt64(slots.count)))
        return beginRun(at: roomier(first, second), on: PlacementConstraint(), time: time)
    }

    /// Returns the position of the volume whose run serves `place`, if that run is not over.
    func continueRun(on place: PlacementConstraint, time: UInt64) -> Int? {
        guard time == runTime else { return nil }
        for index in runs.indices where runs[index].place == place {
            return isOpen(run: index) ? runs[index].position : nil
        }
        return nil
    }

    /// Begins a run for `place`, and returns the position of its volume.
    ///
    /// That volume is `choice`, unless another run already writes to the same servers. Sharing
    /// that run saves those servers a sync, and does not change how many files they get.
    mutating func beginRun(at choice: Int, on place: PlacementConstraint, time: UInt64) -> Int {
        if time != runTime { endRuns() }
        runTime = time
        runs.removeAll { $0.place == place }
        let shared = runs.indices.first {
            isOpen(run: $0) && slots[runs[$0].position].servers == slots[choice].servers
        }
        var run =
            shared.map { runs[$0] }
            ?? AssignRun(place: place, volume: slots[choice].volume, position: choice)
        run.place = place
        if runs.count < Layout.runLimit { runs.append(run) }
        return run.position
    }

    mutating func endRuns() { runs.removeAll(keepingCapacity: true) }

    /// Returns whether a run has files left, and its volume still has room for them.
    private func isOpen(run index: Int) -> Bool {
        let position = runs[index].position
        return runs[index].files > 0 && runs[index].bytes > 0 && position < slots.count
            && slots[position].volume == runs[index].volume && !slots[position].isCrowded
    }

    /// Returns the position whose volume has more room; the first one on a tie.
    private func roomier(_ first: Int, _ second: Int) -> Int {
        slots[first].remaining >= slots[second].remaining ? first : second
    }

    /// The number of matching volumes after which ``search(random:on:)`` stops scanning.
    ///
    /// The volumes of one growth are adjacent in ``slots``. This number is larger than a default
    /// growth, so that the candidates do not all come from the same growth.
    private static let choices = 8

    /// Calls `candidate` until it has returned two positions in ``slots``, and returns the one
    /// whose volume has more room.
    ///
    /// After `tries` calls, returns the only position found, or `nil`.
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

    /// Picks a volume with a replica on one of `servers`, by scanning from a random position.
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

    /// Records an assign of `count` files of about `bytes` each; 0 bytes means the average size.
    ///
    /// Returns the volume at `position`, and whether the caller should request a growth. Call this
    /// on the stored layout rather than on a copy, because copying a layout costs as much as the
    /// rest of an assign.
    mutating func assign(
        _ position: Int, count: UInt64, bytes: UInt64
    ) -> (volume: VolumeID, wantsRoom: Bool) {
        charge(position, count: count, bytes: bytes)
        wasUsedInShortage = isShortOfVolumes
        return (slots[position].volume, wantsRoom)
    }

    /// Deducts the estimated size of assigned files from the volume's room and from its runs.
    mutating func charge(_ position: Int, count: UInt64, bytes: UInt64) {
        let usual = slots[position].averageFile
        let each = bytes > 0 ? Int64(clamping: bytes) : usual > 0 ? usual : averageFile
        uploads.add(files: count, bytesEach: each)
        let (sum, overflow) = each.multipliedReportingOverflow(by: Int64(clamping: count))
        let (rest, underflow) = slots[position].remaining
            .subtractingReportingOverflow(overflow ? .max : sum)
        slots[position].remaining = underflow ? .min : rest
        for index in runs.indices where runs[index].position == position {
            runs[index].files = max(0, runs[index].files - Int64(clamping: count))
            runs[index].bytes = overflow ? 0 : max(0, runs[index].bytes - sum)
        }
    }
}
