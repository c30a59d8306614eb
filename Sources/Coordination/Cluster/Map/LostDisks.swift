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

    init(_ set: ReplicaSet, _ map: some ClusterMap, _ conditions: Conditions) {
        self.set = set
        let evidence = ReplicaEvidence(set)
        explainWait =
            Self.mayExplainWait(of: set) && !conditions.isWarmingUp
            && set.responsive.count == set.members.count
            && set.missing.allSatisfy { map.hasLostDisk(of: $0.directory) }
            && evidence.doesMemberVouch && !evidence.isCatalogOutdated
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
    /// Returns whether the disk server that had a directory now has no disk, or a new one.
    fileprivate func hasLostDisk(of directory: DirectoryID) -> Bool {
        guard server(holding: directory) == nil, let row = catalog.directories[directory],
            let server = connectedServers.first(where: { $0.url == row.url })
        else { return false }
        return server.isDiskServer && (server.directories.isEmpty || row.replacedAt != nil)
    }
}
