import Model
import PeerCalls
import RPC
import ReplicaControl
import WireMessages

/// Converts the protobuf messages of one stream into ``Heartbeat`` values.
///
/// The reader remembers the server's identity and condition, since later messages may omit them.
struct HeartbeatReader {
    private(set) var server: ServerIdentity?
    private var condition = ServerCondition()
    private var requestTotals: RequestCounts?
    private var list = RepeatedList()
    private var listRevision: UInt64?
    /// Whether the last decoded message has lost the entries that its list repeats.
    private var isExcerpt = false

    /// Decodes a message for ``read(_:)``; `revision` is ``Topology/listRevision(of:)``.
    mutating func decode(_ encoded: EncodedMessage<MasterPb_Heartbeat>, revision: UInt64?)
        throws(RPCError) -> MasterPb_Heartbeat
    {
        if revision == nil || revision != listRevision { list = RepeatedList() }
        // A server that is not connected yet begins with revision 0.
        listRevision = revision ?? 0
        isExcerpt = false
        let excerpt =
            encoded.byteCount > IntakeQueue.shortBytes ? list.excerpt(of: encoded.bytes) : nil
        if let excerpt, !excerpt.isWhole {
            var short = encoded
            short.bytes = excerpt.bytes
            let message = try short.decode()
            isExcerpt = list.update(excerpt, message)
            if isExcerpt { return message }
        }
        let message = try encoded.decode()
        list.remember(excerpt, message)
        return message
    }

    /// Decodes a message; returns `nil` if the server has not identified itself yet.
    mutating func read(_ message: MasterPb_Heartbeat) -> Heartbeat? {
        if !message.ip.isEmpty, server == nil || message.hasSummary { identify(message) }
        guard let server else { return nil }
        var heartbeat = Heartbeat(server: server)
        for (type, count) in message.maxVolumeCounts { heartbeat.maxVolumes[type] = Int(count) }
        for directory in message.diskTags {
            heartbeat.directorySlots[directory.diskID] = DirectorySlots(
                diskType: directory.type, maxVolumes: Int(directory.maxVolumeCount))
            guard message.level > .basic else { continue }
            var room = DirectoryRoom(
                fileSystem: directory.fileSystem, freeBytes: directory.freeBytes,
                usableBytes: directory.usableBytes, isOpen: directory.isOpen,
                totalBytes: directory.totalBytes)
            room.isNearlyFull = directory.isNearlyFull
            room.lendsReserve = directory.lendsReserve
            if directory.hasReplicaReserve {
                room.reserve = VacuumReserve(
                    replica: directory.replicaReserve, shards: directory.shardReserve)
            }
            heartbeat.rooms[directory.diskID] = room
        }
        for (type, total) in message.diskTotalBytes {
            let free = min(message.diskFreeBytes[type] ?? 0, total)
            heartbeat.diskSpace[type] = DiskSpace(total: total, free: free)
        }
        heartbeat.largestKey = message.maxFileKey
        if !message.volumes.isEmpty || message.hasNoVolumes_p {
            heartbeat.volumes = message.volumes.map { VolumeInfo($0) }
        }
        heartbeat.added = message.newVolumes.map { VolumeInfo($0) }
        heartbeat.changed = message.changedVolumes.map { VolumeInfo($0) }
        if isExcerpt {
            heartbeat.changed = heartbeat.volumes.take() ?? []
            heartbeat.repeatsList = true
        }
        // Within one message, an addition overrides a removal of the same volume.
        let added = Set((heartbeat.added + heartbeat.changed).map(\.id))
        heartbeat.removed = message.deletedVolumes.map(\.id).filter { !added.contains($0) }
        heartbeat.shards = ShardUpdate.group(
            message.shardStatuses, removed: heartbeat.volumes == nil ? message.removedShardIDs : nil
        )
        if !message.ecShards.isEmpty || message.hasNoEcShards_p {
            heartbeat.ecShards = message.ecShards.map { ShardInfo($0) }
        }
        heartbeat.addedEcShards = message.newEcShards.map { ShardInfo($0) }
        heartbeat.removedEcShards = message.deletedEcShards.map { ShardInfo($0) }
        if message.hasSummary || message.hasState {
            condition = condition.updated(by: message)
            heartbeat.condition = condition
        }
        heartbeat.level = message.level
        heartbeat.isTooOld = message.isTooOld
        heartbeat.isStopping = message.isStopping
        heartbeat.statuses = message.replicaStatuses
        heartbeat.absences = message.volumeAbsences
        for list in [message.volumes, message.changedVolumes] {
            for index in list.indices where list[index].isMarkedReadOnly {
                heartbeat.markedReadOnly.insert(list[index].id)
            }
        }
        if message.hasReplicaDigest { heartbeat.digest = message.replicaDigest }
        // Treat volumes that are being opened as absent, unless the server sent a checksum of its
        // state (`digest`). In that case it has listed them in `absences` itself, and an added
        // entry would make the leader compute a different checksum.
        for id in message.openingVolumes
        where heartbeat.absences[id] == nil && heartbeat.digest == nil {
            heartbeat.absences[id] = .opening
        }
        if !message.latencyCounts.isEmpty {
            let totals = RequestCounts(
                requests: message.requestCount, errors: message.errorCount,
                latencies: message.latencyCounts)
            heartbeat.requests = exchange(&requestTotals, with: totals).map(totals.since)
        }
        heartbeat.paths = message.directoryPaths
        heartbeat.topologyID = message.topologyID
        heartbeat.isOrphaned = message.isOrphaned
        heartbeat.site = SiteState(words: message.site) ?? SiteState()
        return heartbeat
    }

    private mutating func identify(_ message: MasterPb_Heartbeat) {
        guard (1...UInt32(UInt16.max)).contains(message.port) else { return }
        let address = PeerAddress(
            host: message.ip, port: Int(message.port),
            grpcPort: Int(clamping: min(message.grpcPort, UInt32(UInt16.max))))
        var identity = ServerIdentity(id: message.id, url: address.http)
        if identity.id.isEmpty {
            identity.id = server.flatMap { $0.url == identity.url ? $0.id : nil } ?? identity.url
        }
        identity.publicURL = message.publicURL
        identity.grpcPort = address.grpcPort
        identity.dataCenter = message.dataCenter
        identity.rack = message.rack
        identity.hostID = message.hostID
        if message.hasNetworkID { identity.networkID = message.networkID }
        if message.hasDiskDevice {
            identity.ownDisk = OwnDisk(
                device: message.diskDevice, holdsMaster: message.diskHoldsMaster)
        }
        identity.hasObjectStore = message.usesObjectStore
        identity.directories = Set(message.locationUuids.filter { !$0.isEmpty })
        identity.disks = message.locationUuids
        server = identity
    }
}
