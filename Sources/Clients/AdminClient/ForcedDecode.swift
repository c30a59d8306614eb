package import AdminDocuments
import ClusterClient
package import Model
import ReplicaControl

extension AdminSession {
    /// Runs a forced decode, and repeats it for the thin replicas that rejoin after it.
    ///
    /// A stale replica cannot catch up from lost shards, so the first job leaves it out. The leader
    /// never gives up files on its own, so the request has to come again.
    ///
    /// - Returns: The first job, which counts the lost files, or `nil` as ``perform(_:_:isDone:)`` does.
    package func decodeWithLoss(_ request: OperatorRequest, _ id: VolumeID)
        async throws(JobFailure) -> ListedJob?
    {
        let job = try await perform(request, id)
        let volume: CatalogVolume
        do throws(ClientFailure) {
            volume = try await awaitThinReplicas(of: id)
        } catch {
            throw JobFailure(error.description)
        }
        if volume.members.contains(where: { $0.base != nil }) { try await perform(request, id) }
        return job
    }

    /// Waits until no connected thin replica has yet to rejoin, for at most ``timeout``.
    private func awaitThinReplicas(of id: VolumeID) async throws(ClientFailure) -> CatalogVolume {
        let deadline = ContinuousClock.now + Self.timeout
        while true {
            let volume = try await client.requireVolume(id)
            let isRejoining = volume.replicas.contains {
                $0.isOpen && $0.base != nil && ($0.role == .excluded || $0.role == .joining)
            }
            guard isRejoining, ContinuousClock.now < deadline else { return volume }
            try? await Task.sleep(for: MoveReports.pause)
        }
    }
}
