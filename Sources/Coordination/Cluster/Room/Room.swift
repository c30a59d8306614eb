import Allocation
package import Model
package import ReplicaControl

/// The space of one data directory, as its server last reported it.
package struct DiskRoom: Sendable, Hashable {
    /// The directory, or `nil` for all directories of a server that reports only their sum.
    package let directory: DirectoryID?
    package var space: DirectoryRoom
    package fileprivate(set) var freeSlots: Int
    /// The total size of the directory's replicas and shards.
    package let usedBytes: UInt64

    package init(
        _ directory: DirectoryID?, _ space: DirectoryRoom, freeSlots: Int, usedBytes: UInt64
    ) {
        self.directory = directory
        self.space = space
        self.freeSlots = freeSlots
        self.usedBytes = usedBytes
    }
}

/// What a server can still store on one type of disk; every planner asks this type.
struct Room {
    /// A job that keeps headroom also leaves a disk's size divided by this number, because sizes
    /// are estimates and uploads go on meanwhile.
    private static let marginDivisor: UInt64 = 100

    let server: ConnectedServer
    private let diskType: String
    private(set) var disks: [DiskRoom]
    /// The most that ``keepReserve(for:isThin:volumeSize:)`` has deducted from a disk.
    private(set) var addedReserve: UInt64 = 0
    /// Whether the level at which status warns, and not `-minFreeSpace`, limits some disk.
    private var endsAtWarning = false
    /// The directories that other jobs are going to fill, of which their server may not know yet.
    private var promised: Set<DirectoryID> = []

    /// Creates the room that a server has reported, without the claims of jobs.
    init(of server: ConnectedServer, diskType: String, _ map: some ClusterMap) {
        self.server = server
        self.diskType = diskType
        disks = map.disks(of: server.key, diskType: diskType)
        for (index, disk) in disks.enumerated() {
            // The server learns of a drain only with the next response to a heartbeat.
            guard let id = disk.directory, map.isDrained(id, of: server) else { continue }
            disks[index].space.isOpen = false
            disks[index].space.lendsReserve = false
        }
    }

    init(of server: ConnectedServer, for set: ReplicaSet, _ planner: Planner<some ClusterMap>) {
        self.init(of: server, diskType: set.diskType, planner.map)
        keep(planner.terms.headroom, usingMargin: planner.terms.usesMargin)
        for claim in planner.scheduler.claims.on(server.key, now: planner.conditions.now)
        where claim.diskType == diskType && claim.reservedFor != set.id {
            // A measurement may or may not include a claim, and the job may free as much again.
            if planner.terms.awaitsOtherJobs {
                giveBack(claim)
            } else if planner.terms.headroom == .everywhere {
                takeWhereverItMayGo(claim)
            } else {
                take(claim)
            }
        }
        for claim in planner.terms.setAside where claim.server == server.key { take(claim) }
    }

    /// Leaves only the space whose use makes status warn neither of a disk, nor of all together.
    private mutating func keep(_ headroom: RoomTerms.Headroom, usingMargin: Bool) {
        guard headroom != .nowhere else { return }
        func limit(total: UInt64, free: UInt64) -> UInt64 {
            let bytes = SpaceReport.bytesUntilWarning(total: total, free: free)
            return bytes == 0 && headroom == .whereLeft ? .max : bytes
        }
        let measured = disks.indices.filter { disks[$0].space.totalBytes > 0 }
        let spaces = Dictionary(measured.map { (disks[$0].space.fileSystem, disks[$0].space) }) {
            $1
        }.values
        let together = limit(
            total: spaces.reduce(0) { $0 + $1.totalBytes },
            free: spaces.reduce(0) { $0 + $1.freeBytes })
        for index in measured {
            let space = disks[index].space
            let bytes = min(together, limit(total: space.totalBytes, free: space.freeBytes))
            if bytes < space.usableBytes { endsAtWarning = true }
            let usable = min(bytes, space.usableBytes)
            let margin = space.totalBytes / Self.marginDivisor / (usingMargin ? 4 : 1)
            disks[index].space.usableBytes = usable - min(usable, margin)
        }
    }

    /// Deducts what each disk would add to its reserve for vacuums if it got a replica of `set`.
    ///
    /// `volumeSize` is the size at which volumes are full on the server's disks.
    fileprivate mutating func keepReserve(for set: ReplicaSet, isThin: Bool, volumeSize: UInt64?) {
        let (replica, deletes) = Footprint(set).reserve
        let needed = VacuumReserve(
            compaction: isThin ? 0 : replica, decoding: isThin ? replica : 0, shards: 0,
            volumeSize: volumeSize ?? replica)
        for index in disks.indices {
            guard let kept = disks[index].space.reserve?.replica else { continue }
            let added = needed.replica - min(kept, needed.replica) + deletes
            disks[index].space.usableBytes -= min(added, disks[index].space.usableBytes)
            addedReserve = max(addedReserve, added)
        }
    }

    /// Deducts a claim; one without a directory goes where there is most room.
    mutating func take(_ claim: RoomClaim) {
        let takesSlot = claim.takesSlot
        let target = claim.directory.flatMap(disk) ?? roomiest(needsSlot: takesSlot)
        for index in disks.indices
        where disks[index].space.fileSystem == target?.space.fileSystem {
            if takesSlot, disks[index].directory == target?.directory {
                disks[index].freeSlots -= 1
            }
            disks[index].space.usableBytes -= min(claim.bytes, disks[index].space.usableBytes)
            disks[index].space.freeBytes -= min(claim.bytes, disks[index].space.freeBytes)
        }
    }

    /// Deducts a claim without a directory from every disk, since its server need not choose the roomiest.
    private mutating func takeWhereverItMayGo(_ claim: RoomClaim) {
        let before = disks
        take(claim)
        if let directory = claim.directory {
            promised.insert(directory)
            return
        }
        for index in disks.indices {
            let usable = before[index].space.usableBytes
            disks[index].space.usableBytes = usable - min(claim.bytes, usable)
        }
    }

    /// Returns whether the server could put a copy into the room that another job counts on.
    func mayDisplaceOtherJob(with bytes: UInt64) -> Bool {
        disks.contains {
            $0.directory.map(promised.contains) == true && $0.space.usableBytes < bytes
        }
    }

    private mutating func giveBack(_ claim: RoomClaim) {
        for index in disks.indices {
            disks[index].space.usableBytes &+= claim.bytes
            disks[index].space.freeBytes &+= claim.bytes
        }
    }

    /// The space of each file system that takes new replicas.
    var fileSystems: [DirectoryRoom] {
        let spaces = disks.map(\.space).filter(\.isOpen).map { ($0.fileSystem, $0) }
        return Array(Dictionary(spaces) { $0.usableBytes > $1.usableBytes ? $0 : $1 }.values)
    }

    var usableBytes: UInt64 { fileSystems.reduce(0) { $0 + $1.usableBytes } }

    func disk(_ directory: DirectoryID) -> DiskRoom? {
        disks.first { $0.directory == nil || $0.directory == directory }
    }

    /// Returns the directory that has the most room for a new replica.
    func roomiest(needsSlot: Bool, where isAllowed: (DiskRoom) -> Bool = { _ in true }) -> DiskRoom?
    {
        disks.filter { $0.space.isOpen && (!needsSlot || $0.freeSlots > 0) && isAllowed($0) }
            .max { $0.space.usableBytes < $1.space.usableBytes }
    }

    /// Returns how many shards of `size` bytes fit; a shard cannot span file systems.
    ///
    /// With `keepsReserve`, a disk must also have room to replace them in a vacuum.
    func shardCount(ofSize size: UInt64, keepsReserve: Bool) -> Int {
        count { space in
            guard space.isOpen else { return 0 }
            guard keepsReserve, let kept = space.reserve?.shards else {
                return space.usableBytes / max(1, size)
            }
            return min(space.usableBytes, (space.usableBytes + kept) / 2) / max(1, size)
        }
    }

    /// Returns how many shards of `size` bytes can replace the `old` ones, even on a full disk.
    ///
    /// They take no more space in the end, except that each of `isSameRatio` replaces one.
    func shardCount(ofSize size: UInt64, replacing old: [ObservedShard], isSameRatio: Bool) -> Int {
        count { space in
            let own = old.filter { disk($0.directory)?.space.fileSystem == space.fileSystem }
            guard space.lendsReserve else { return 0 }
            let freed = own.reduce(0) { $0 &+ $1.status.size } / max(1, size)
            return min(
                max(freed, isSameRatio ? UInt64(own.count) : 0), space.freeBytes / max(1, size))
        }
    }

    /// Adds up a count over the file systems.
    private func count(_ count: (DirectoryRoom) -> UInt64) -> Int {
        var counts: [UInt32: UInt64] = [:]
        for space in disks.map(\.space) {
            counts[space.fileSystem] = max(counts[space.fileSystem] ?? 0, count(space))
        }
        return Int(clamping: counts.values.reduce(0, &+))
    }

    /// Returns why no directory can take `bytes`, or `nil` if one can.
    func shortage(of bytes: UInt64, needsSlot: Bool) -> String? {
        let found = roomiest(needsSlot: needsSlot)?.space.usableBytes ?? 0
        guard found < max(1, bytes) else { return nil }
        if needsSlot, shortage(of: bytes, needsSlot: false) == nil {
            return "\(server.url) has no free slot on a disk with enough space: raise its -max"
        }
        if disks.isEmpty { return server.lacksDisk(diskType) }
        guard disks.contains(where: \.space.isOpen) else {
            return
                "every \(DiskTypeName.shown(diskType)) directory of \(server.url) has too little "
                + "free space, has failed or is being drained: see weed status"
        }
        let limit = endsAtWarning ? "the free space at which status warns" : "its -minFreeSpace"
        return "\(server.url) has too little free space: \(Quantity.size(bytes)) needed, "
            + "\(Quantity.size(found)) found above \(limit)"
            + (addedReserve > bytes / 10 ? " and the room to vacuum the volume" : "")
    }
}

extension ConnectedServer {
    func lacksDisk(_ type: String) -> String {
        "\(url) has no disk of type \(DiskTypeName.shown(type))"
    }
}

extension Planner {
    /// Returns the room for a new replica; only a repair may take what a vacuum would need.
    func room(on server: ConnectedServer, for set: ReplicaSet, asThin: Bool = false) -> Room {
        var room = Room(of: server, for: set, self)
        guard set.isWhole || terms.headroom != .nowhere else { return room }
        room.keepReserve(
            for: set, isThin: asThin || set.isThin,
            volumeSize: map.preferredVolumeSize(on: server.key, diskType: set.diskType))
        return room
    }

    /// Plans a job, and has it wait instead of refusing it if only other jobs stand in its way.
    func waitingForRoom<Plan>(_ plan: (Planner) throws(Obstacle) -> Plan) throws(Obstacle) -> Plan {
        do {
            return try plan(self)
        } catch {
            guard error.kind == .refused, !scheduler.claims.isEmpty,
                (try? plan(afterOtherJobs)) != nil
            else { throw error }
            throw Obstacle.queue("other jobs are using the disk space that it needs")
        }
    }
}
