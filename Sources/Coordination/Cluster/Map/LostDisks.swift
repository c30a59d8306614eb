import Allocation
import Model
import ReplicaControl

/// Decides whether members that have restarted go on at once without those on a lost disk.
///
/// Without a witness, a volume waits for its missing members, which may have changes that the others
/// have lost. But a disk is usually swapped with a restart of its machine. If the disk's own server
/// says that it is unusable or replaced, the wait would only be an outage. A disk that returns after
/// all is merged as a ``LateReplica``.
struct LostDisks {
    private let set: ReplicaSet
    /// Whether the volume has no witness, and waits only for members on lost disks.
    let explainWait: Bool
    /// Whether the repair delay is pointless, because other disks have taken the places of the lost
    /// ones, or would stop a bucket.
    let needRepairNow: Bool

    init(_ set: ReplicaSet, _ map: some ClusterMap, _ conditions: Conditions) {
        self.set = set
        let evidence = ReplicaEvidence(set)
        let places = set.missing.compactMap { map.diskServer(without: $0.directory) }
        let areLost =
            !places.isEmpty && places.count == set.missing.count && !conditions.isWarmingUp
        explainWait =
            areLost && Self.mayExplainWait(of: set) && set.responsive.count == set.members.count
            && evidence.doesMemberVouch && !evidence.isCatalogOutdated
        let stopsBucket = set.kind.holdsNames && set.members.count < set.quorum
        needRepairNow =
            areLost && (explainWait || set.hasSource)
            && (stopsBucket || places.allSatisfy { !$0.directories.isEmpty })
    }

    /// Whether the volume waits for members, and uses disk servers, whose news mark no volume for a check.
    static func mayExplainWait(of set: ReplicaSet) -> Bool {
        set.row.mode == .epochs && set.row.stage == .established && !set.hasSource
            && !set.missing.isEmpty && set.members.contains { $0.server.isDiskServer }
    }

    /// Returns whether a member may answer reads alone; no change can have gone on without it.
    func letsRead(from status: ReplicaStatus) -> Bool {
        explainWait && set.members.count == 1 && ReplicaEvidence(set).vouches(status)
    }
}

extension ClusterMap {
    /// Returns the disk server that had a missing directory, and now has no disk or another one.
    fileprivate func diskServer(without directory: DirectoryID) -> ConnectedServer? {
        guard server(holding: directory) == nil, let row = catalog.directories[directory]
        else { return nil }
        return connectedServers.first { $0.url == row.url && $0.isDiskServer }
    }
}
