package import AdminDocuments
package import ClusterClient
package import Model
import ReplicaControl

extension AdminSession {
    /// How long `awaitPlacement` waits without progress while the replicas cannot be placed.
    ///
    /// `stallTimeout` is the corresponding limit while a replica is being copied.
    private static let blockedTimeout = Duration.seconds(4)
    private static let stallTimeout = Duration.seconds(8)

    /// Asks the leader to stop waiting for a volume's missing replicas, and to use the volume
    /// without them.
    ///
    /// If no member is connected, the leader accepts the stale replica on `node` as current.
    @discardableResult
    package func accept(_ id: VolumeID, on node: PeerAddress? = nil) async throws(ClientFailure)
        -> ListedJob?
    {
        try await perform(.accept(node: node?.http), id, orElse: "not accepted") {
            $0.map { !$0.lacksMembers && !$0.members.isEmpty } ?? false
        }
    }

    /// Waits until the volume's replicas are placed as its replication setting requires.
    ///
    /// Returns early if no job starts in time, or if copying a replica stalls; the leader keeps a
    /// stalled job running. Throws if the replicas cannot be placed.
    package func awaitPlacement(
        of id: VolumeID
    ) async throws(ClientFailure) -> CatalogVolume {
        var last = ""
        var since = ContinuousClock.now
        var pause = Duration.milliseconds(20)
        while true {
            let volume = try await client.requireVolume(id)
            var job: ListedJob?
            if let number = volume.job { job = try await jobs([("id", "\(number)")]).first }
            let isShort = volume.absence != nil || volume.has(.misplaced)
            // Do not wait for a missing replica, which is replaced only after the repair delay.
            guard (isShort && volume.missing.isEmpty) || job.map({ $0.kind == .placement }) == true
            else {
                return volume
            }
            let state =
                "\(volume.members.count) \(job?.id ?? 0) \(job?.step ?? "") \(job?.copied ?? 0)"
            if state != last {
                last = state
                since = .now
            }
            let waited = ContinuousClock.now - since
            if let obstacle = volume.obstacle, waited > Self.blockedTimeout {
                throw ClientFailure(
                    "replication \(volume.replication) is set, but its replicas cannot be placed: "
                        + "\(obstacle); the master keeps trying")
            }
            if job?.step == "copy", waited > Self.stallTimeout { return volume }
            if job == nil, waited > AdminSession.timeout {
                // The volume may only be waiting for its turn behind the copies of others.
                let active = try await jobs([("active", "true")])
                guard active.contains(where: { $0.target != nil && $0.state == .running }) else {
                    return volume
                }
                since = .now
            }
            try? await Task.sleep(for: pause)
            pause = min(pause * 2, MoveReports.pause)
        }
    }
}
