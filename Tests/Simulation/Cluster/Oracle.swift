import Allocation
import Bytes
import Model
import ReplicaControl
import Locks

@testable import Needles

/// What a replica has under a key.
enum Content: Equatable {
    case absent
    /// The file of the change with this number.
    case file(Int)
    case damaged
}

/// The contents of an open replica, and by what a change of them would show.
struct Reading {
    var contents: [Content] = []
    /// The keys whose newest record is a delete.
    var tombstones: Set<Int> = []
    /// The keys whose file is in a base.
    var places: [Int: BasePlace] = [:]
    /// Where the record of each file begins.
    var offsets: [Int: UInt64] = [:]
    var generation: UInt64
    var end: UInt64

    /// Reads so that the engine notices no damage, and takes a base from the disks that hold it.
    init(_ volume: Volume, in world: World) {
        (generation, end) = volume.state.withLock { ($0.generation.number, $0.end) }
        for key in 0..<History.keyCount {
            contents.append((try? read(key, of: volume, in: world)) ?? .damaged)
        }
    }

    private mutating func read(_ key: Int, of volume: Volume, in world: World) throws -> Content {
        guard let (generation, entry) = try volume.locate(NeedleKey(key + 1)) else {
            return .absent
        }
        guard !entry.isDeleted else {
            tombstones.insert(key)
            return .absent
        }
        offsets[key] = entry.offset
        if generation.data.isInBase(entry), let base = volume.base {
            let place = BasePlace(encoding: base, key: key, offset: entry.offset, size: entry.size)
            places[key] = place
            return world.shards.content(at: place, of: volume.id)
        }
        let needle = try generation.data.read(NeedleKey(key + 1), entry)
        guard needle.cookie == Oracle.cookie else { return .damaged }
        return world.checked(Content(needle), key: key, of: volume.id)
    }

    func isCurrent(_ volume: Volume) -> Bool {
        volume.state.withLock { $0.generation.number == generation && $0.end == end }
    }
}

/// What a leader had to show when it asked for a replica or a shard to be deleted.
struct Permit {
    /// An operator forced it, or deleted the volume.
    var isForced: Bool
    /// When it last asked for the members, or another copy of the shard, to be read.
    var verifiedAt: Ticks?
    var authority: UInt64
}

/// A write or delete that a client has asked for.
final class Operation: @unchecked Sendable {
    // Only the world's thread uses it.
    let number: Int
    let volume: VolumeID
    let key: Int
    let isDelete: Bool
    let began: Ticks
    /// When its coordinator answered or died.
    ///
    /// Nothing that begins later may be replaced by it.
    var ended = Ticks.max
    /// Whether any replica has made it.
    var hasEffect = false
    /// The disks on which it has succeeded.
    var disks: Set<Ledger.DiskNumber> = []
    /// The disks on which it has written a record, which a repeated change does not.
    var recordedOn: Set<Ledger.DiskNumber> = []
    /// The disks on which it has failed, but may have left a record.
    var failedOn: Set<Ledger.DiskNumber> = []
    /// When it last reached a disk without an epoch.
    var unorderedAt: Ticks?
    var coordinator: ObjectIdentifier?
    /// What it stores, if it is an undelete.
    var restoration: Restoration?
    /// The bytes that are added to its body.
    var padding = 0

    init(number: Int, volume: VolumeID, key: Int, isDelete: Bool, began: Ticks) {
        self.number = number
        self.volume = volume
        self.key = key
        self.isDelete = isDelete
        self.began = began
    }

    /// The number that its file is known by.
    var fileNumber: Int { restoration?.number ?? number }

    var body: String {
        "\(number):"
            + String(repeating: "x", count: padding + (number % 7 == 0 ? 600 : number % 40))
    }

    var content: NeedleContent {
        if let restoration { return restoration.content }
        var content = NeedleContent(body: .bytes(ByteBuffer(string: body)))
        content.lastModified = UInt64((World.origin + began) / second)
        return content
    }
}

/// What has been promised about the members of one volume.
final class History {
    struct Key {
        /// When the last acknowledged change began: whatever had ended by then is superseded.
        var floor: Ticks = 0
        /// Changes that began until then promise nothing.
        var releasedAt: Ticks = 0
        /// The changes that are not superseded.
        var current: [Operation] = []
        /// When a record of it was last damaged.
        var damagedAt: Ticks?
        /// The bases in which a forced decode has given the file up.
        var forfeitedBases: [EncodingID] = []
        /// Whether a replica lacked its change on returning from a fault, or on becoming a member.
        var wasLacking = false
        /// Why a damaged record may turn out to be a superseded version, once it is repaired.
        var unread: Excuse?
    }

    static let keyCount = 5

    let ttl: Ticks
    var keys = [Key](repeating: Key(), count: History.keyCount)
    /// The committed row.
    var row: VolumeRow? { didSet { hasHadRow = hasHadRow || row != nil } }
    /// Whether any leader has committed a row, which one that is deposed after choosing the id has not.
    private(set) var hasHadRow = false
    /// Clients know of it.
    var isPublished = false
    /// Why its members need not have every change at present, if that is so.
    var suspension: Excuse? = .adoption
    /// When that was last so.
    var suspendedAt: Ticks = 0
    /// Replicas that may lack acknowledged changes by a fault, until they are reconciled.
    var rolledBack: Set<DirectoryID> = []
    /// When each replica last went back in time.
    var rollbacks: [DirectoryID: Ticks] = [:]
    /// When each replica last ceased to be a member.
    var departures: [DirectoryID: Ticks] = [:]
    /// Whether a member was removed without a reconfiguration, and none has followed yet.
    var hasLostMember = false
    /// Whether the key in the header of some record was damaged.
    var hasGarbledKey = false
    /// By machine: what its replica had before it was damaged and lost its index.
    var beforeRebuild: [Int: Reading] = [:]
    /// Since when a member has refused every change over its token key.
    var refusedSince: Ticks?
    /// Changes and their messages that are under way.
    var pending = 0

    init(ttl: Ticks) { self.ttl = ttl }

    var lastRollback: Ticks { rollbacks.values.max() ?? -1 }

    var isUnprotected: Bool { suspension != nil }

    /// Whether the members must have an acknowledged change of a key.
    func isPromised(_ key: Int) -> Bool { !isUnprotected && keys[key].floor > 0 }

    /// Whether the protocol has covered a key without a break.
    func isProtected(_ key: Int, since time: Ticks) -> Bool {
        !isUnprotected && max(suspendedAt, keys[key].releasedAt) < time
    }

    /// Gives up what was promised about a key.
    func release(_ key: Int, at now: Ticks) {
        keys[key].floor = 0
        keys[key].releasedAt = now
    }
}

/// Everything that clients have asked for and were told, for the invariants that speak of members.
final class Oracle {
    static let cookie: UInt32 = 0xc0ffee
    /// How far a clock may be off.
    static let clockError = 10 * second

    private(set) var ids: [VolumeID] = []
    private(set) var volumes: [VolumeID: History] = [:]
    private(set) var operations: [Operation] = []
    private var running: [Operation] = []
    /// The bytes that are added to each file, so that a volume outweighs its thin replica.
    var padding = 0
    var haveClocksStepped = false
    /// The catalog has gone back in time, so its roles no longer say which replicas were members.
    var isCatalogRestored = false
    var now: () -> Ticks = { 0 }
    var onBegin: (Operation) -> Void = { _ in }

    func addVolume(ttl: TimeToLive) -> VolumeID {
        let id = VolumeID(ids.count + 1)
        ids.append(id)
        volumes[id] = History(ttl: Ticks(ttl.seconds) * second)
        return id
    }

    /// Lists a volume without making any promise about it.
    func list(_ id: VolumeID) { if !ids.contains(id) { ids.append(id) } }

    func begin(_ id: VolumeID, key: Int, isDelete: Bool, on server: Server) -> Operation {
        let operation = Operation(
            number: operations.count, volume: id, key: key, isDelete: isDelete, began: now())
        operation.padding = padding
        operation.coordinator = ObjectIdentifier(server)
        operations.append(operation)
        running.append(operation)
        volumes[id]?.keys[key].current.append(operation)
        volumes[id]?.pending += 1
        onBegin(operation)
        return operation
    }

    /// A write that another cluster has acknowledged, and that every change in this one supersedes.
    func inventForeignFile(in id: VolumeID) -> Operation {
        let file = Operation(
            number: operations.count, volume: id, key: operations.count % History.keyCount,
            isDelete: false, began: now())
        file.ended = 0
        operations.append(file)
        return file
    }

    func end(_ operation: Operation) {
        guard operation.ended == .max else { return }
        operation.ended = now()
        running.removeAll { $0 === operation }
        volumes[operation.volume]?.pending -= 1
    }

    func endChanges(of server: Server) {
        for operation in running where operation.coordinator == ObjectIdentifier(server) {
            end(operation)
        }
    }

    /// Returns whether the acknowledgement promises anything.
    func acknowledge(_ operation: Operation) -> Bool {
        guard let history = volumes[operation.volume],
            history.isProtected(operation.key, since: operation.began)
        else { return false }
        let floor = max(history.keys[operation.key].floor, operation.began)
        history.keys[operation.key].floor = floor
        history.keys[operation.key].unread = nil
        history.keys[operation.key].wasLacking = false
        history.keys[operation.key].current.removeAll { $0.ended < floor }
        return true
    }

    /// Whether a file may have expired by some server's clock.
    func mayHaveExpired(_ operation: Operation, in history: History) -> Bool {
        let slack = 2 * second + (haveClocksStepped ? 2 * Oracle.clockError : 0)
        return history.ttl > 0 && now() + slack >= operation.began + history.ttl
    }

    /// Takes a file that may have expired for none.
    func visible(_ content: Content, in history: History) -> Content {
        guard case .file(let number) = content, mayHaveExpired(operations[number], in: history)
        else { return content }
        return .absent
    }

    /// Whether a replica that has every acknowledged change may have this.
    func allows(_ content: Content, key: Int, in history: History) -> Bool {
        let floor = history.keys[key].floor
        switch visible(content, in: history) {
        case .damaged: return history.keys[key].damagedAt != nil || floor == 0
        case .file(let number):
            return operations[number].ended >= floor
                || history.keys[key].current.contains { $0.hasEffect && $0.fileNumber == number }
        case .absent:
            return floor == 0
                || history.keys[key].current.contains {
                    $0.hasEffect && ($0.isDelete || mayHaveExpired($0, in: history))
                }
        }
    }
}

extension Content {
    init(_ needle: StoredNeedle?) {
        guard let needle else {
            self = .absent
            return
        }
        guard case .bytes(let bytes) = needle.body,
            let number = Int(String(buffer: bytes).prefix { $0 != ":" })
        else {
            self = .file(-1)
            return
        }
        self = .file(number)
    }
}

extension Server {
    /// What an open replica has under each key.
    func contents(_ id: VolumeID) -> [Content]? {
        guard isAlive, let volume = volumes[id] else { return nil }
        if let known = readings[id], known.isCurrent(volume) { return known.contents }
        let reading = outage.bypassed { Reading(volume, in: world) }
        readings[id] = reading
        return reading.contents
    }
}
