import PeerCalls
import Model
import ReplicaControl
import WireMessages

/// Builds the messages of one heartbeat stream, and tracks the state already sent on it.
///
/// A message has either the full volume list or a *delta*, the changes since the last message. It
/// may also have a *list checksum* (`replicaDigest`), with which the master checks that its own
/// copy of the list still matches. An *absence* is the reason why the server is not serving one of
/// its volumes.
struct HeartbeatComposer {
    /// The server-wide values whose change is reported at once; free space waits for the next period.
    private struct Summary: Equatable {
        let condition: ServerCondition
        let slots: [DirectorySlots]
        let isNearlyFull: [Bool]
        let unconvertedShards: [UnconvertedShardEntry]

        init(_ report: ServerReport) {
            condition = report.condition
            slots = report.directorySlots
            isNearlyFull = report.rooms.map(\.isNearlyFull)
            unconvertedShards = report.unconvertedShards
        }
    }

    /// The number of changed volumes above which the full list may replace a delta.
    static let deltaLimit = 1000

    private let id: String
    private let isSeaweedFS: Bool
    /// Whether the master has sent a cluster id (`topologyID`), which SeaweedFS never does.
    ///
    /// The leader of a new cluster may first send the id in a heartbeat response.
    var hasClusterID: Bool
    private var sentVolumes = ReplicaTable()
    private var sentSummary: Summary?
    /// The replicas as of the last message that had their statuses and marks.
    private var sentStatuses = ReplicaTable()
    private var sentAbsences: [VolumeID: Absence] = [:]
    /// The volume list that the next delta is based on; `nil` if `changes` must send a full list.
    private var list: ReplicaList?

    init(id: String, leader: FoundLeader) {
        self.id = id
        isSeaweedFS = leader.topologyID.isEmpty
        hasClusterID = !isSeaweedFS
    }

    /// Returns a message with only the fields that identify this server.
    private func head(_ report: ServerReport) -> MasterPb_Heartbeat {
        let address = PeerAddress(report.url)
        return .with {
            $0.ip = address?.host ?? report.url
            $0.port = UInt32(clamping: address?.port ?? 0)
            $0.dataCenter = report.dataCenter
            $0.rack = report.rack
            $0.hostID = report.hostID
            if let network = report.networkID { $0.networkID = network }
            if let disk = report.ownDisk {
                $0.diskDevice = disk.device
                $0.diskHoldsMaster = disk.holdsMaster
            }
            $0.usesObjectStore = report.hasObjectStore
            // SeaweedFS tools expect the id `ip:port`, which the master uses if this field is
            // empty.
            $0.id = !id.isEmpty ? id : isSeaweedFS ? "" : report.id
            $0.level = report.level
        }
    }

    /// Returns whether to report changes of replica statuses and absences; SeaweedFS ignores both.
    private func reportsReplicas(_ report: ServerReport) -> Bool {
        report.level > .basic && hasClusterID
    }

    private mutating func noteReplicas(_ report: ServerReport) {
        sentVolumes = report.replicas
        sentStatuses = report.replicas
        sentAbsences = report.absences
    }

    /// Returns a message with all server-wide fields and no volume list.
    private mutating func summary(_ report: ServerReport, topologyID: String) -> MasterPb_Heartbeat
    {
        let previous = exchange(&sentSummary, with: Summary(report))
        var message = head(report)
        message.publicURL = report.publicURL
        message.grpcPort = UInt32(clamping: report.grpcPort)
        message.maxVolumeCounts = report.maxVolumes.mapValues { UInt32(clamping: $0) }
        message.diskTags = report.directorySlots.enumerated().map { number, slots in
            .with {
                $0.diskID = UInt32(number)
                $0.type = slots.diskType
                $0.maxVolumeCount = Int64(slots.maxVolumes)
                guard let room = report.rooms.dropFirst(number).first else { return }
                $0.fileSystem = room.fileSystem
                $0.isOpen = room.isOpen
                $0.totalBytes = room.totalBytes
                $0.freeBytes = room.freeBytes
                $0.usableBytes = room.usableBytes
                $0.isNearlyFull = room.isNearlyFull
                $0.lendsReserve = room.lendsReserve
                guard let reserve = room.reserve else { return }
                $0.replicaReserve = reserve.replica
                $0.shardReserve = reserve.shards
            }
        }
        // Leave out keys at or above `masterKeyLimit`, which only clients choose. The master
        // ignores a `maxFileKey` in that range, and would then not learn the largest key that
        // masters have assigned.
        message.maxFileKey = report.replicas.largestMasterKey
        message.diskTotalBytes = report.diskSpace.mapValues(\.total)
        message.diskFreeBytes = report.diskSpace.mapValues(\.free)
        message.hasNoEcShards_p = report.unconvertedShards.isEmpty
        if previous?.unconvertedShards != report.unconvertedShards {
            message.ecShards = report.unconvertedShards.map(\.message)
        }
        let directories = report.directoryIDs.isEmpty ? [report.id] : report.directoryIDs
        // SeaweedFS would treat two empty ids as a duplicate directory.
        message.locationUuids = isSeaweedFS ? directories.filter { !$0.isEmpty } : directories
        message.directoryPaths = report.directoryPaths
        message.topologyID = topologyID
        message.site = report.site.words
        report.condition.write(to: &message)
        if let counts = report.requests {
            message.requestCount = counts.requests
            message.errorCount = counts.errors
            message.latencyCounts = counts.latencies
        }
        return message
    }

    private func hasNewSummary(_ report: ServerReport) -> Bool { Summary(report) != sentSummary }

    /// Returns a heartbeat with the full volume list.
    mutating func full(_ report: ServerReport, topologyID: String) -> MasterPb_Heartbeat {
        let replicas = report.replicas.all
        sentSummary = nil
        noteReplicas(report)
        var message = summary(report, topologyID: topologyID)
        message.volumes = replicas.map(\.entry)
        message.absences = sentAbsences.mapValues { UInt32($0.rawValue) }
        message.hasNoVolumes_p = replicas.isEmpty
        message.openingVolumes = report.openingVolumes
        list = reportsReplicas(report) ? ReplicaList() : nil
        if let delta = list?.update(
            to: replicas.map(\.decoded), absences: report.absences, shards: report.shards)
        {
            message.shards = delta.changedShards.map(\.message)
            message.replicaDigest = delta.digest
        }
        return message
    }

    /// Returns the next heartbeat for a master that verifies list checksums.
    ///
    /// The heartbeat is normally a delta. It has the full list if there is no earlier list to build
    /// on, or if the delta is too large. Returns `nil` if nothing changed, unless `isDue` asks for
    /// a periodic heartbeat.
    mutating func changes(_ report: ServerReport, topologyID: String, isDue: Bool)
        -> MasterPb_Heartbeat?
    {
        let (changed, removed) = report.replicas.changes(since: sentVolumes)
        let delta = list?.update(
            changed: changed.map(\.decoded), removed: removed.map(\.info.id),
            absences: report.absences, shards: report.shards)
        let entries = report.replicas.count + report.shards.count
        guard let delta, delta.count <= max(HeartbeatComposer.deltaLimit, entries)
        else { return full(report, topologyID: topologyID) }
        noteReplicas(report)
        guard isDue || delta.count > 0 || hasNewSummary(report) else { return nil }
        var message = summary(report, topologyID: topologyID)
        message.changedVolumes = delta.changed.map(\.entry)
        message.deletedVolumes = delta.removed.map { id in .with { $0.id = id } }
        message.shards = delta.changedShards.map(\.message)
        message.removedShards = delta.removedShards.map(\.message)
        message.absences = delta.absences.mapValues { UInt32($0.rawValue) }
        message.replicaDigest = delta.digest
        return message
    }

    /// Returns whether `report` has a change that ``delta(_:)`` cannot convey, so that the full
    /// list must be sent.
    func needsFull(_ report: ServerReport) -> Bool {
        if hasNewSummary(report) { return true }
        // A delta clears an absence only by listing the volume, which is impossible if the volume
        // is gone.
        let hasEnded = { (id: VolumeID) in report.absences[id] == nil && report.replicas[id] == nil
        }
        if reportsReplicas(report), sentAbsences.keys.contains(where: hasEnded) { return true }
        var new = 0
        for volume in report.replicas.changes(since: sentVolumes).changed.map(\.info) {
            guard let before = sentVolumes[volume.id]?.info else {
                if reportsReplicas(report) { continue }
                new += 1
                // A delta omits the file count, so the master would take a copied volume for an
                // empty one.
                if volume.fileCount > 0 { return true }
                continue
            }
            if volume.readOnlyReason != before.readOnlyReason
                || volume.readOnlyCanDelete != before.readOnlyCanDelete
                || volume.replication != before.replication
                || volume.compactRevision != before.compactRevision
            {
                return true
            }
        }
        return new > HeartbeatComposer.deltaLimit
    }

    /// Returns a delta for a master that does not verify list checksums, or `nil` if there is no
    /// change to send.
    mutating func delta(_ report: ServerReport) -> MasterPb_Heartbeat? {
        let hasStatuses = reportsReplicas(report)
        let (different, gone) = report.replicas.changes(since: sentVolumes)
        var changed = different.filter { sentVolumes[$0.info.id] == nil }
        if hasStatuses {
            changed += report.replicas.changes(since: sentStatuses).changed.filter {
                let sent = sentStatuses[$0.info.id]
                return sentVolumes[$0.info.id] != nil
                    && (sent?.status != $0.status || sent?.isMarked != $0.isMarked)
            }
        }
        let absences = hasStatuses ? report.absences.filter { sentAbsences[$0] != $1 } : [:]
        guard !changed.isEmpty || !gone.isEmpty || !absences.isEmpty else { return nil }
        sentVolumes = report.replicas
        list = nil
        var message = head(report)
        if hasStatuses {
            noteReplicas(report)
            message.changedVolumes = changed.map(\.entry)
        } else {
            message.newVolumes = changed.map(\.info.shortMessage)
        }
        message.absences = absences.mapValues { UInt32($0.rawValue) }
        message.deletedVolumes = gone.map(\.info.shortMessage)
        return message
    }

    /// Returns the heartbeat that announces shutdown and withdraws all volumes.
    func finalHeartbeat(_ report: ServerReport) -> MasterPb_Heartbeat {
        var message = head(report)
        message.hasNoVolumes_p = true
        message.hasNoEcShards_p = true
        message.isStopping = true
        return message
    }
}

extension ListedReplica {
    /// The replica's entry in a heartbeat.
    fileprivate var entry: MasterPb_VolumeInformationMessage {
        var message = info.message
        if let status { message.replicaStatus = status.message }
        message.isMarkedReadOnly = isMarked
        return message
    }

    /// The replica as the master will decode it, so that both sides compute the same list checksum.
    fileprivate var decoded: ListedReplica {
        ListedReplica(info: VolumeInfo(info.message), status: status, isMarked: isMarked)
    }
}
