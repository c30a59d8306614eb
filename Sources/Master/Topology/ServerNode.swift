import Allocation
package import Cluster
package import Model
package import ReplicaControl

/// The leader's view of a connected volume server, built from its heartbeats.
package struct ServerNode: ProtocolPeer {
    package let key: ServerKey
    let id: String
    package private(set) var url: String
    package private(set) var publicURL: String
    private(set) var grpcPort: Int
    package private(set) var dataCenter: String
    package private(set) var rack: String
    private var hostID = ""
    private var networkID: String?
    package private(set) var ownDisk: OwnDisk?
    private var hasObjectStore = false
    /// The persistent ids of the usable data directories.
    private(set) var directories: Set<String> = []
    /// The directory ids, indexed by ``VolumeInfo/diskID``; an unusable directory has an empty id.
    private(set) var disks: [String] = []
    /// The directory paths, indexed like ``disks``; empty if not reported.
    private(set) var paths: [String] = []
    /// The server's problems and settings, as it last reported them.
    package private(set) var condition = ServerCondition()
    /// The active drains of this server and its directories.
    var drains: [DrainTarget] = []
    /// Whether the first volume list is still being applied, so that more volumes may appear.
    var isLoading = false
    /// Whether the server is shutting down; it then reports no volumes.
    package private(set) var isLeaving = false
    package private(set) var level = ProtocolLevel.basic
    /// Seconds since its last heartbeat.
    var silentSeconds = 0
    private(set) var heartbeatCount: UInt64 = 0
    /// Whether a heartbeat is queued on the master; that wait does not count as silence.
    var hasWaitingHeartbeat = false
    /// The ``Catalog/authority`` last sent to the server, which needs it to accept directives.
    var sentAuthority: UInt64?
    /// The scheduler's view of the server; `nil` once the server is shutting down.
    private(set) var facts: ConnectedServer?
    /// Whether ``facts`` must be rebuilt.
    private var areFactsStale = true
    /// The catalog's id for each directory in ``disks``.
    private var diskIDs: [DirectoryID?] = []
    /// Why the server does not serve certain volumes that it has or had.
    package private(set) var absences: [VolumeID: Absence] = [:]
    private var absenceDigest: UInt64 = 0
    /// The volumes that the server stopped listing without a reason; see ``Absence/removed``.
    var removed: Set<VolumeID> = []
    package private(set) var storage = ServerStorage()
    /// The number of slots reserved for volumes being created, by disk type.
    private(set) var pending: [String: Int] = [:]
    package private(set) var volumes = ServerReplicas()
    /// How often the leader itself has changed one of ``volumes``.
    private(set) var editCount: UInt64 = 0
    package internal(set) var shards = ShardTotals()
    package internal(set) var unconvertedShards = UnconvertedShards()
    /// The volumes present in more than one directory, with the indexes of those directories.
    package internal(set) var duplicateVolumes: [VolumeID: [UInt32]] = [:]
    /// Whether the server has reported this cluster's id as its own.
    private(set) var isKnown = false
    package internal(set) var link: ServerLink
    /// The server's addresses for assign responses.
    private(set) var target: AssignTarget
    var creationFailure: CreationFailure?
    var pings = PingRecord()
    /// Why the cluster does without this server, of two that cannot exchange changes; see ``PeerFailure``.
    var brokenLink: String?

    package static let defaultDataCenter = "DefaultDataCenter"
    package static let defaultRack = "DefaultRack"
    /// The volume count at which a server gets no new volumes.
    ///
    /// The leader rejects heartbeats with more than `Topology.serverVolumeLimit` volumes. The
    /// margin leaves room for volumes that are still being created or copied.
    static let placementLimit = Topology.serverVolumeLimit - 64
    /// The shard count at which a server counts as full, with a margin for the same reason.
    private static let shardPlacementLimit = Topology.serverShardLimit - 1024
    /// The seconds without a heartbeat (three intervals) after which a server gets no new files.
    static let silenceLimit = 15
    /// The maximum length of a directory path in the catalog, in bytes.
    private static let pathBytes = 4096

    init(key: ServerKey, identity: ServerIdentity, link: ServerLink) {
        self.key = key
        self.link = link
        id = identity.id
        url = identity.url
        publicURL = identity.publicURL
        grpcPort = identity.grpcPort
        dataCenter = ""
        rack = ""
        target = AssignTarget(server: key, url: identity.url, publicURL: identity.publicURL)
    }

    package var peer: any VolumeServerPeer { link.peer }

    /// Whether the heartbeats have stopped, or calls between the server and the leader fail.
    package var isSilent: Bool { silentSeconds >= ServerNode.silenceLimit || pings.isUnreachable }

    /// The name of the server's machine; see ``DirectoryRow/machine``.
    package var machine: String { hostID.isEmpty ? location.address.host : hostID }

    var place: Location { Location(dataCenter: dataCenter, rack: rack) }

    /// Whether this is a disk server whose disk is out of service.
    package var lacksOwnDisk: Bool { ownDisk != nil && directories.isEmpty }

    /// The directory of a disk server, by which an operator knows it.
    package var ownPath: String? { ownDisk == nil ? nil : path(0) }

    /// The names under which the catalog knows the server's directories.
    var directoryNames: [String] { directories.isEmpty ? [id] : directories.sorted() }

    /// The volumes of which the server has a replica or a shard, ascending.
    var involvedVolumes: [VolumeID] {
        let withShards = shards.volumes.union(unconvertedShards.volumes.keys)
        return (volumes.keys + withShards.filter { !volumes.contains($0) }).sorted()
    }

    /// The server's addresses for lookup responses.
    var location: ServerLocation {
        ServerLocation(
            url: url, publicURL: publicURL, dataCenter: dataCenter, grpcPort: grpcPort)
    }

    /// Applies a heartbeat's server fields; returns whether the address or location changed.
    mutating func update(_ heartbeat: Heartbeat) -> Bool {
        let server = heartbeat.server
        let center = server.dataCenter.isEmpty ? ServerNode.defaultDataCenter : server.dataCenter
        let newRack = server.rack.isEmpty ? ServerNode.defaultRack : server.rack
        let newPublic = server.publicURL.isEmpty ? server.url : server.publicURL
        let changed =
            (url, publicURL, grpcPort) != (server.url, newPublic, server.grpcPort)
            || (dataCenter, rack) != (center, newRack)
        if changed {
            url = server.url
            publicURL = newPublic
            grpcPort = server.grpcPort
            dataCenter = center
            rack = newRack
            target = AssignTarget(
                server: key, url: url, publicURL: publicURL, dataCenter: dataCenter,
                grpcPort: grpcPort)
        }
        let hasNewDisks =
            disks != server.disks || (!heartbeat.paths.isEmpty && paths != heartbeat.paths)
        let hasNewAbilities =
            level != heartbeat.level || hasObjectStore != server.hasObjectStore
            || ownDisk != server.ownDisk
        let hasNewMachine = hostID != server.hostID || networkID != server.networkID
        if changed || hasNewDisks || hasNewAbilities || hasNewMachine {
            areFactsStale = true
        }
        level = heartbeat.level
        silentSeconds = 0
        heartbeatCount += 1
        directories = server.directories
        disks = server.disks
        hostID = server.hostID
        networkID = server.networkID
        ownDisk = server.ownDisk
        hasObjectStore = server.hasObjectStore
        // Heartbeats with another cluster's id were already rejected.
        if !heartbeat.topologyID.isEmpty { isKnown = true }
        if let reported = heartbeat.condition {
            if reported.peerFailures != condition.peerFailures
                || reported.damagedVolumes != condition.damagedVolumes
            {
                areFactsStale = true
            }
            condition = reported
        }
        if let count = heartbeat.listedCount {
            // SeaweedFS announces its stop with an empty list and no slots.
            let hasWithdrawn = count == 0 && heartbeat.maxVolumes.isEmpty
            isLeaving = heartbeat.isStopping || hasWithdrawn
        }
        if !heartbeat.paths.isEmpty { paths = heartbeat.paths }
        if storage.update(heartbeat, isZeroExact: isKnown || isWeed) { areFactsStale = true }
        return changed
    }

    /// Rebuilds ``facts`` if it is stale.
    mutating func updateFacts() {
        guard !isLeaving else { return facts = nil }
        let isUnlinked = brokenLink != nil
        guard areFactsStale || facts?.isSilent != isSilent || facts?.isUnlinked != isUnlinked
        else { return }
        areFactsStale = false
        diskIDs = disks.map { $0.isEmpty ? nil : DirectoryID($0) }
        let usable = disks.enumerated().filter { !$1.isEmpty }.map { number, name in
            let bytes = path(number).utf8.prefix(ServerNode.pathBytes)
            return (name: name, path: String(decoding: bytes, as: UTF8.self))
        }
        facts = ConnectedServer(
            key: key, id: id, address: location.address.expecting(directories: disks),
            publicURL: publicURL,
            location: place, host: hostID,
            networkID: networkID,
            directories: disks.isEmpty ? [(id, "")] : usable,
            diskTypes: storage.maxVolumes.keys.sorted(), level: level,
            isSilent: isSilent, isUnlinked: isUnlinked, peerFailures: condition.peerFailures,
            nearlyFull: zip(UInt32(0)..., diskIDs).compactMap {
                storage.rooms[$0]?.isNearlyFull == true ? $1 : nil
            }, hasObjectStore: hasObjectStore, damagedVolumes: condition.damagedVolumes,
            isDiskServer: ownDisk != nil)
    }

    // MARK: Slots

    /// Returns the number of free slots after reservations; never negative.
    package func free(_ diskType: String, needsSlot: Bool = true) -> Int {
        if condition.isInMaintenance || isDrained || isLeaving || isSilent { return 0 }
        if shards.count >= ServerNode.shardPlacementLimit { return 0 }
        let taken = takenSlots(diskType) + (pending[diskType] ?? 0)
        let room = ServerNode.placementLimit - pending.values.reduce(volumes.count, +)
        return max(0, min((storage.maxVolumes[diskType] ?? 0) - (needsSlot ? taken : 0), room))
    }

    /// Returns the number of slots that full replicas and shards take.
    package func takenSlots(_ diskType: String) -> Int {
        (storage.usage[diskType]?.slots ?? 0) + shardUsage(diskType).slots
            + unconvertedShards.slots(diskType)
    }

    package func shardUsage(_ diskType: String) -> (slots: Int, bytes: UInt64) {
        shards.usage { LayoutKey.canonical(storage.directorySlots[$0]?.diskType ?? "") == diskType }
    }

    func capacity(_ diskType: String) -> Capacity {
        var capacity = Capacity()
        capacity.maxVolumes = storage.maxVolumes[diskType] ?? 0
        capacity.freeVolumes = free(diskType)
        capacity.usedBytes = (storage.usage[diskType]?.bytes ?? 0) &+ shardUsage(diskType).bytes
        capacity.freeBytes = storage.diskSpace[diskType]?.free
        capacity.isInMaintenance = condition.isInMaintenance
        capacity.isClosed = condition.isInMaintenance || isDrained
        return capacity
    }

    /// Returns the directories of a disk type that the server has not withdrawn.
    func usableDirectories(_ diskType: String) -> [(number: UInt32, id: DirectoryID)] {
        zip(UInt32(0)..., diskIDs).compactMap { number, id in
            guard let id, let slots = storage.directorySlots[number],
                LayoutKey.canonical(slots.diskType) == diskType
            else { return nil }
            return (number, id)
        }
    }

    func diskRooms(_ diskType: String) -> [DiskRoom] {
        guard !storage.rooms.isEmpty else { return [capacity(diskType).asOneDisk] }
        return usableDirectories(diskType).compactMap { number, id in
            guard let room = storage.rooms[number], let slots = storage.directorySlots[number]
            else { return nil }
            let replicas = storage.directoryUsage[number] ?? ServerStorage.Usage()
            let shards = shards.usage { $0 == number }
            return DiskRoom(
                id, room, freeSlots: max(0, slots.maxVolumes) - replicas.slots - shards.slots,
                usedBytes: replicas.bytes &+ shards.bytes)
        }
    }

    /// The path and space of each directory that uploads avoid, because its disk is nearly full.
    package var nearlyFullDirectories: [(path: String, space: DiskSpace)] {
        zip(UInt32(0)..., paths).compactMap { number, path in
            guard let room = storage.rooms[number], room.isOpen, room.isNearlyFull else {
                return nil
            }
            return (path, DiskSpace(total: room.totalBytes, free: room.freeBytes))
        }
    }

    /// Returns the number of directories in which uploads could get a new volume.
    func openDirectories(_ diskType: String) -> Int {
        guard free(diskType) > 0 else { return 0 }
        return diskRooms(diskType).count { $0.space.isOpen && !$0.space.isNearlyFull }
    }

    /// The total and free slots over all disk types.
    package var slots: (max: Int, free: Int) {
        var total = (max: 0, free: 0)
        for (type, count) in storage.maxVolumes {
            total.max += count
            total.free += free(type)
        }
        return total
    }

    /// Returns whether a new volume could go only to a disk that is nearly full.
    func isNearlyFull(_ diskType: String) -> Bool {
        guard storage.rooms.values.contains(where: \.isNearlyFull) else { return false }
        let open = diskRooms(diskType).filter { $0.space.isOpen && $0.freeSlots > 0 }
        return !open.isEmpty && open.allSatisfy(\.space.isNearlyFull)
    }

    /// Returns whether the server has space for a volume, but no free slot there.
    func lacksSlots(_ diskType: String) -> Bool {
        let roomy = roomyDisks(diskType)
        return !roomy.isEmpty && roomy.allSatisfy { $0.freeSlots <= 0 }
    }

    /// Returns the disks that have the space for a new volume, and may get one.
    func roomyDisks(_ diskType: String) -> [DiskRoom] {
        guard !condition.isInMaintenance, !isDrained else { return [] }
        return diskRooms(diskType).filter { $0.space.isOpen && !$0.space.isNearlyFull }
    }

    /// Returns the bytes that new volumes may take; `nil` if the server does not report its disks.
    func usableBytes(_ diskType: String) -> Double? {
        let disks = diskRooms(diskType).map(\.space)
        guard !disks.isEmpty else { return nil }
        let fileSystems = Dictionary(
            disks.filter(\.isOpen).map { ($0.fileSystem, $0.usableBytes) }, uniquingKeysWith: max)
        return fileSystems.values.reduce(0) { $0 + Double($1) }
    }

    mutating func reserve(_ diskType: String) { pending[diskType, default: 0] += 1 }

    mutating func release(_ diskType: String) {
        let left = (pending[diskType] ?? 0) - 1
        pending[diskType] = left > 0 ? left : nil
    }

    /// Describes the server's slot usage and any obstacles to new volumes, for error messages.
    package func whyFull(_ diskType: String) -> String {
        let shown = DiskTypeName.shown(diskType)
        guard let most = storage.maxVolumes[diskType] else {
            return "\(url) has no \(shown) disk"
        }
        var text = "\(url) has \(takenSlots(diskType)) of \(most) \(shown) volumes"
        if shards.count > 0 { text += ", counting its \(Quantity.count(shards.count, "shard"))" }
        if let making = pending[diskType], making > 0 { text += " and \(making) being created" }
        if most > 0, takenSlots(diskType) >= most, condition.problems.isEmpty, !isDrained {
            text += " (the limit of its -max)"
        }
        if volumes.count >= ServerNode.placementLimit
            || shards.count >= ServerNode.shardPlacementLimit
        {
            text += ", the most for one server"
        }
        if condition.isInMaintenance { text += ", it is in maintenance" }
        if isDrained { text += ", it is being drained" }
        if isLeaving { text += ", it is stopping" }
        if isSilent { text += ", it is not responding" }
        if let brokenLink { text += ", \(brokenLink)" }
        if let failure = creationFailure, failure.isRecent {
            text += ", it failed recently: \(failure.error)"
        }
        for (directory, problem) in condition.problems.texts.sorted(by: { $0.key < $1.key }) {
            text += ", \(directory): \(problem)"
        }
        return text
    }

    // MARK: Replicas

    /// Returns the scheduler's view of this server's replica of a volume.
    ///
    /// If this were inlined, its caller would copy the whole server.
    @inline(never)
    func replica(of id: VolumeID) -> ObservedReplica? {
        guard let facts, let reported = volumes[id],
            let directory = directory(reported.info.diskID, facts)
        else { return nil }
        return ObservedReplica(
            server: facts, directory: directory, info: reported.info, status: reported.status,
            isNew: reported.isNew, isHeld: condition.heldVolumes.contains(id),
            isMarkedReadOnly: isMarkedReadOnly(reported))
    }

    /// Returns the scheduler's view of one of this server's shards.
    func observed(_ shard: ShardStatus) -> ObservedShard? {
        guard let facts, let directory = directory(shard.diskID, facts) else { return nil }
        return ObservedShard(server: facts, directory: directory, status: shard)
    }

    /// Returns `nil` for a directory that has failed, whose content a later part of the heartbeat removes.
    func directory(_ disk: UInt32, _ facts: ConnectedServer) -> DirectoryID? {
        disk < diskIDs.count ? diskIDs[Int(disk)] : facts.directories.first?.id
    }

    func absence(of id: VolumeID) -> Absence? {
        absences[id] ?? (isLoading ? .opening : removed.contains(id) ? .removed : nil)
    }

    /// A checksum of ``volumes``, ``shards`` and ``absences``.
    ///
    /// The server sends its own checksum, which differs only if a heartbeat was missed or misread.
    var digest: UInt64 { volumes.digest &+ shards.digest &+ absenceDigest }

    /// Sets or clears a volume's absence, and returns the previous value.
    @discardableResult
    mutating func setAbsence(_ absence: Absence?, of id: VolumeID) -> Absence? {
        let old = absences[id]
        guard old != absence else { return old }
        absences[id] = absence
        absenceDigest &+= (absence?.digest(of: id) ?? 0) &- (old?.digest(of: id) ?? 0)
        return old
    }

    /// Prepares to receive the server's full list of `count` volumes in several parts.
    ///
    /// `isFirst` marks the first list since the server connected, and sets ``isLoading``.
    mutating func beginList(of count: Int, isFirst: Bool) {
        isLoading = isFirst
        volumes.reserveCapacity(count)
    }

    mutating func withReplica(of id: VolumeID, _ body: (inout ReportedReplica) -> Void) {
        guard var replica = volumes[id] else { return }
        body(&replica)
        editCount += 1
        store(replica)
    }

    mutating func store(_ replica: ReportedReplica) {
        if let old = volumes.update(replica) { storage.count(old, times: -1) }
        storage.count(replica, times: 1)
    }

    mutating func drop(_ id: VolumeID) {
        if let old = volumes.remove(id) { storage.count(old, times: -1) }
    }

    /// Traps if the counters or the digest disagree with the replicas; for tests.
    func checkInvariants() {
        let held = Dictionary(grouping: volumes.values) { LayoutKey.canonical($0.info.diskType) }
        let counted = storage.usage.mapValues(\.volumes)
        let actual = held.mapValues(\.count)
        precondition(counted == actual, "\(url) counts \(counted) volumes, has \(actual)")
        let bytes = volumes.values.reduce(0) { $0 &+ $1.localSize }
        precondition(
            storage.usage.values.reduce(0) { $0 &+ $1.bytes } == bytes, "\(url) counts other bytes")
        let terms = volumes.values.map(\.listed.digest) + absences.map { $1.digest(of: $0) }
        precondition(terms.reduce(shards.digest, &+) == digest, "\(url) has another digest")
        precondition(pending.values.allSatisfy { $0 > 0 }, "\(url) makes less than no volume")
        for type in Set(storage.maxVolumes.keys).union(storage.usage.keys) {
            precondition(free(type) >= 0, "\(url) has less than no room")
        }
    }
}
