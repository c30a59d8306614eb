import Model
import RPC
import ReplicaControl
import WireMessages

/// Reads what one volume server sends over its stream.
///
/// The first message with an address says who it is for as long as the stream lasts; later ones
/// may lack it.
struct HeartbeatReader {
    private(set) var server: ServerIdentity?

    /// Whether a message says everything; deltas name the address only: what they lack is not news.
    static func isFull(_ message: MasterPb_Heartbeat) -> Bool {
        message.grpcPort > 0 || !message.maxVolumeCounts.isEmpty
    }

    /// What a message says; `nil` when it cannot be told of whom.
    mutating func read(_ message: MasterPb_Heartbeat) -> Heartbeat? {
        let isFull = HeartbeatReader.isFull(message)
        if !message.ip.isEmpty, server == nil || isFull { identify(message) }
        guard let server else { return nil }
        var beat = Heartbeat(server: server)
        for (type, count) in message.maxVolumeCounts { beat.maxVolumes[type] = Int(count) }
        for directory in message.diskTags {
            beat.directorySlots[directory.diskID] = DirectorySlots(
                diskType: directory.type, maxVolumes: Int(directory.maxVolumeCount))
        }
        for (type, total) in message.diskTotalBytes {
            let free = min(message.diskFreeBytes[type] ?? 0, total)
            beat.diskSpace[type] = DiskSpace(total: total, free: free)
        }
        beat.largestKey = message.maxFileKey
        if !message.volumes.isEmpty || message.hasNoVolumes_p {
            beat.volumes = message.volumes.map { VolumeInfo($0) }
        }
        beat.added = message.newVolumes.map { VolumeInfo($0) }
        beat.changed = message.changedVolumes.map { VolumeInfo($0) }
        // In one message what came counts more than what went.
        let added = Set((beat.added + beat.changed).map(\.id))
        beat.removed = message.deletedVolumes.map(\.id).filter { !added.contains($0) }
        if !message.ecShards.isEmpty || message.hasNoEcShards_p {
            beat.shards = message.ecShards.map { ShardInfo($0) }
        }
        beat.addedShards = message.newEcShards.map { ShardInfo($0) }
        beat.removedShards = message.deletedEcShards.map { ShardInfo($0) }
        if message.hasState { beat.isInMaintenance = message.state.maintenance }
        if isFull {
            (beat.problems, beat.peerFailures) = (message.directoryProblems, message.peerFailures)
            beat.keyMarks = message.keyMarks
            beat.hasFailedReload = message.isReloadFailing
        }
        (beat.takesDirectives, beat.isStopping) = (message.takesDirectives, message.isStopping)
        (beat.statuses, beat.absences) = (message.replicaStatuses, message.volumeAbsences)
        beat.markedReadOnly = Set(
            [message.volumes, message.changedVolumes].joined().filter(\.isMarkedReadOnly).map(\.id))
        if message.hasReplicaDigest { beat.digest = message.replicaDigest }
        // A digest covers the absences, which then name every volume that is being opened.
        for id in message.openingVolumes where beat.absences[id] == nil && beat.digest == nil {
            beat.absences[id] = .opening
        }
        if isFull {
            beat.held = Set(message.heldVolumes)
            beat.closed = Set(message.closedDirectories)
        }
        beat.paths = message.directoryPaths
        beat.topologyID = message.topologyID
        beat.isOrphaned = message.isOrphaned
        return beat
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
        identity.directories = Set(message.locationUuids.filter { !$0.isEmpty })
        identity.disks = message.locationUuids
        server = identity
    }
}
