import Cluster
import ClusterClient
import Model
import PeerCalls
import RPC
import ReplicaControl
import WireMessages

extension RemoteVolumeServer: VolumeServerPeer {
    func call(
        _ call: ServerOperation, progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(PeerError) -> CallResult {
        var result = CallResult()
        switch call {
        case .create(let info, let preallocate, _):
            try await allocateVolume(
                AllocateVolume(
                    id: info.id, collection: info.collection, replication: info.replication,
                    ttl: info.ttl, diskType: info.diskType, preallocate: preallocate))
        case .copy(let id, let source, let diskType, let isJoining):
            try await copyVolume(
                id, from: source, diskType: diskType, isJoining: isJoining, progress: progress)
        case .delete(let id, let scope):
            try await deleteVolume(
                id, onlyEmpty: scope == .emptyReplica, keepsDuplicate: scope == .replica)
        case .configure(let id, let replication): try await configure(id, replication)
        case .countUniqueFiles(let comparison):
            result.files = try await countUniqueFiles(comparison)
        case .measureGarbage(let id): result.garbage = try await vacuumCheck(id)
        case .compact(let id, let cutoff):
            try await vacuumCompact(id, undoCutoff: cutoff, progress: progress)
        case .commitCompaction(let id): result.size = try await vacuumCommit(id).size
        case .discardCompaction(let id): try await vacuumCleanup(id)
        case .shards: preconditionFailure("shard operations are sent with perform")
        }
        return result
    }

    func version(timeout: Duration) async -> String? {
        try? await channels.call(
            address, timeout: timeout, VolumeServerPb_VolumeServer.volumeServerStatus, .init()
        ).version
    }

    func exchangesPings(with master: PeerAddress, within timeout: Duration) async -> Bool {
        do {
            _ = try await channels.call(
                address, timeout: timeout, VolumeServerPb_VolumeServer.ping,
                .with {
                    $0.target = master.long
                    $0.targetType = "master"
                })
            return true
        } catch {
            return error.kind != .unreachable
        }
    }

    func stat(_ key: NeedleKey, in volume: VolumeName) async -> FileStatus {
        await ReplicaReader(address: address, channels: channels).stat(
            key, in: volume, verifiesTiered: true)
    }

    /// Counts the files and deletes that this server's replica has and another replica lacks.
    ///
    /// The replica is compared with each of `comparison.others`, and the smallest count is
    /// returned. Normally the count is estimated from the indexes. With `comparison.isThorough`,
    /// checksums are compared, but only up to the first batch of files with a difference, so the
    /// count is a lower bound.
    private func countUniqueFiles(_ comparison: LegacyComparison) async throws(PeerError) -> UInt64
    {
        let own = ReplicaAudit.Replica(address: address, isStale: !comparison.isMember)
        var audit = await ReplicaAudit(
            of: comparison.volume,
            [own] + comparison.others.map { .init(address: $0, isStale: false) },
            scrubbing: comparison.isThorough ? [address] : [], channels: channels)
        var least = Int.max
        do throws(ClientFailure) {
            for other in comparison.others where least > 0 {
                let count =
                    comparison.isThorough
                    ? try await audit.losses(of: address, beside: other).count
                    : try await audit.estimateLosses(of: address, beside: other)
                least = min(least, count)
            }
        } catch {
            throw PeerError(.failed, error.description)
        }
        return UInt64(least)
    }
}
