import Cluster
import Model
import ReplicaControl

@testable import Master

/// A data directory on a file system of its own, which keeps the default `-minFreeSpace`.
final class ModelDisk {
    unowned let server: ModelServer
    let number: Int
    let hardware: Scenario.Disk
    var replicas: [VolumeID: ModelReplica] = [:] { didSet { noteChange() } }
    var shards: [ShardID: ShardStatus] = [:] {
        didSet {
            shardSets = nil
            server.haveShardsChanged = true
            noteChange()
        }
    }
    /// The bytes of the copies that running jobs are writing, and of other programs.
    var temporaryBytes: UInt64 = 0 { didSet { noteChange() } }
    /// The `-max` of the directory, which an operator may change.
    var slots: Scenario.Slots { didSet { noteChange() } }
    /// Whether the disk is below its floor, and refuses uploads.
    private(set) var isLow = false
    private var measured: (space: SpaceReport, floor: UInt64)?
    /// The bytes of all shards, and of those of the largest encoding.
    private var shardSets: (total: UInt64, largest: UInt64)?

    init(_ hardware: Scenario.Disk, number: Int, of server: ModelServer) {
        self.hardware = hardware
        self.number = number
        self.server = server
        slots = hardware.slots
    }

    var name: String { "\(server.url)/\(number)" }
    var id: DirectoryID { DirectoryID(name) }
    var space: SpaceReport { measure().space }
    /// The bytes that replicas and shards may take.
    var capacity: UInt64 { hardware.size - min(hardware.size, measure().floor) }

    /// Whether less than the floor is free, which unlike ``isLow`` does not depend on the past.
    var isBelowFloor: Bool { space.free < measure().floor }

    /// Whether volumes take more than 80 % of the space that they can use, or nearly none is left.
    var isShortOfSpace: Bool {
        let used = hardware.size - space.free
        return space.isNearlyFull || used > 4 * space.usable
    }

    /// Whether that share is above 90 %, or nearly no space is left.
    var lacksRoom: Bool { space.isNearlyFull || hardware.size - space.free > 9 * space.usable }

    var takenSlots: Int {
        let namesCount = server.plant == .namesTakeSlots
        return replicas.values.count { !$0.isThin && (namesCount || !$0.volume.holdsNames) }
            + (shards.count + 3) / 4
    }

    var freeSlots: Int {
        let usable = space.usable
        let spare = 15 - (takenSlots + 7) % 8
        guard !isLow else { return 0 }
        switch slots {
        case .usual: return spare
        case .fixed(let count): return max(0, count - takenSlots)
        case .automatic:
            let limit = Scenario.volumeSizeLimit
            let claimed = replicas.values.reduce(0) {
                $0 + ($1.isThin || $1.volume.holdsNames ? 0 : limit - min(limit, $1.size))
            }
            return max(Int((usable - min(usable, claimed)) / limit), spare)
        }
    }

    func noteChange() {
        measured = nil
        server.hasChanged = true
    }

    private func measureShards() -> (total: UInt64, largest: UInt64) {
        var sets: [EncodingID: UInt64] = [:]
        for shard in shards.values { sets[shard.id.encoding, default: 0] += shard.size }
        return (sets.values.reduce(0, +), sets.values.max() ?? 0)
    }

    private func measure() -> (space: SpaceReport, floor: UInt64) {
        if let measured { return measured }
        var used = temporaryBytes
        var compaction = UInt64(0)
        var decoding = UInt64(0)
        var deletes = UInt64(0)
        for replica in replicas.values {
            let files = replica.volume.liveFiles
            let rewritten = replica.volume.liveBytes + files * 104
            used += replica.diskBytes
            compaction = max(
                compaction, replica.isThin ? replica.localSize + files * 104 : rewritten)
            decoding = max(decoding, replica.status.base?.kind == .shards ? rewritten : 0)
            deletes += files
        }
        let sets = shardSets ?? measureShards()
        shardSets = sets
        let coversShards = server.plant != .reserveForReplicasOnly
        let reserve = VacuumReserve(
            compaction: compaction, decoding: coversShards ? decoding : 0,
            shards: coversShards ? sets.largest : 0,
            volumeSize: VacuumReserve.volumeSize(onDiskOf: hardware.size))
        let free = hardware.size - min(hardware.size, used + sets.total)
        let floor =
            hardware.size / 100 + reserve.replica + reserve.shards + deletes * 16
            + min(deletes * 104, gibibyte)
        let wasLow = exchange(&isLow, with: free < floor + (isLow ? floor / 10 : 0))
        if wasLow != isLow { server.changed.formUnion(replicas.keys) }
        let space = SpaceReport(
            total: hardware.size, free: free, usable: isLow ? 0 : free - floor, reserve: reserve)
        measured = (space, floor)
        return (space, floor)
    }
}

/// A volume server that has sizes instead of files.
final class ModelServer {
    let url: String
    let plant: Plant?
    private(set) var disks: [ModelDisk] = []
    var hasChanged = true
    var haveShardsChanged = true
    /// The volumes whose replica has changed since the last heartbeat.
    var changed: Set<VolumeID> = []
    /// The volumes that have expired, and that heartbeats have yet to report so.
    var expired: Set<VolumeID> = []
    private var reportedShards: [ShardID: ShardStatus] = [:]

    init(number: Int, _ hardware: [Scenario.Disk], plant: Plant?) {
        url = "s\(number):8080"
        self.plant = plant
        disks = hardware.enumerated().map { ModelDisk($1, number: $0, of: self) }
    }

    func replica(of id: VolumeID) -> ModelReplica? {
        disks.lazy.compactMap { $0.replicas[id] }.first
    }

    /// Chooses the disk for a new replica of `bytes`, as a server does.
    func disk(ofType type: String, for bytes: UInt64, needsSlot: Bool) -> ModelDisk? {
        func load(_ disk: ModelDisk) -> (Int, Double) {
            let growing = disk.replicas.values.count {
                !$0.isThin && $0.size < Scenario.volumeSizeLimit
            }
            return (
                disk.space.crowding(withReplicaOf: bytes),
                Double(growing) / Double(disk.space.usable)
            )
        }
        return disks.filter {
            $0.hardware.type == type && $0.space.usable > bytes && (!needsSlot || $0.freeSlots > 0)
        }.min { load($0) < load($1) }
    }

    /// Returns the changes since the last heartbeat, or everything if `isFull`.
    func heartbeat(isFull: Bool) -> Heartbeat {
        let names = disks.map(\.name)
        var heartbeat = Heartbeat(
            server: ServerIdentity(id: url, url: url, directories: Set(names), disks: names))
        heartbeat.level = .current
        heartbeat.server.hasObjectStore = true
        heartbeat.server.networkID = ""
        for disk in disks { addSpace(of: disk, to: &heartbeat) }
        let ids = isFull ? disks.flatMap(\.replicas.keys) : Array(changed)
        var listed: [VolumeInfo] = []
        for id in ids.sorted() {
            guard let replica = replica(of: id) else {
                heartbeat.removed.append(id)
                continue
            }
            listed.append(info(of: replica))
            heartbeat.statuses[id] = status(of: replica)
        }
        if isFull { heartbeat.volumes = listed } else { heartbeat.changed = listed }
        for id in expired { heartbeat.absences[id] = .expired }
        changed = []
        expired = []
        hasChanged = false
        guard exchange(&haveShardsChanged, with: false) || isFull else { return heartbeat }
        let shards = disks.reduce(into: [ShardID: ShardStatus]()) { $0.merge($1.shards) { $1 } }
        heartbeat.shards = ShardUpdate.group(
            shards.values.filter { isFull || reportedShards[$0.id] != $0 }.sorted { $0.id < $1.id },
            removed: isFull ? nil : reportedShards.keys.filter { shards[$0] == nil }.sorted())
        reportedShards = shards
        return heartbeat
    }

    private func addSpace(of disk: ModelDisk, to heartbeat: inout Heartbeat) {
        let type = disk.hardware.type
        let number = UInt32(disk.number)
        let space = disk.space
        let slots = disk.takenSlots + disk.freeSlots
        heartbeat.maxVolumes[type, default: 0] += slots
        heartbeat.directorySlots[number] = DirectorySlots(diskType: type, maxVolumes: slots)
        let reported = SpaceReport(
            total: plant == .diskSizeUnknown ? 0 : space.total, free: space.free,
            usable: space.usable, reserve: space.reserve)
        var room = DirectoryRoom(
            fileSystem: number, freeBytes: space.free, reported, isOpen: !disk.isLow)
        room.isNearlyFull = space.isNearlyFull
        if plant == .reserveForReplicasOnly { room.lendsReserve = false }
        heartbeat.rooms[number] = room
        let sum = heartbeat.diskSpace[type] ?? DiskSpace()
        heartbeat.diskSpace[type] = DiskSpace(
            total: sum.total + space.total, free: sum.free + space.free)
    }

    private func info(of replica: ModelReplica) -> VolumeInfo {
        let volume = replica.volume
        let garbage = replica.tombstones + (plant == .expiredFilesCount ? 0 : replica.expired)
        var info = volume.settings
        info.diskType = replica.disk.hardware.type
        info.diskID = UInt32(replica.disk.number)
        info.size = replica.size
        info.fileCount = replica.records
        info.deleteCount = garbage
        info.deletedByteCount =
            garbage * volume.users.fileSize + replica.tombstones * ModelReplica.tombstoneBytes
        info.modifiedAtSecond = replica.records == 0 ? 0 : Int64(volume.lastWrite)
        info.replication = replica.replication
        info.compactRevision = replica.revision
        if replica.disk.isLow {
            info.readOnlyReason = "full"
            info.readOnlyCanDelete = true
        }
        return info
    }

    private func status(of replica: ModelReplica) -> ReplicaStatus {
        var status = replica.status
        if replica.isThin { status.localSize = replica.localSize }
        switch plant {
        case .deletesUndated: break
        case .oneDateForAllDeletes:
            let last = replica.deleteLog.groups.last?.second ?? 0
            status.history.deletes = replica.deleteLog.redated { _ in last }
        default: status.history.deletes = replica.deleteLog
        }
        guard replica.records > 0, plant != .firstFileForgotten else { return status }
        status.history.firstWrite = replica.volume.firstWrite ?? 0
        status.history.formerSize = replica.formerSize
        return status
    }
}
