import Cluster
import ClusterClient
import Model
import RPC
import Wire
import WireMessages

/// A volume server that is reached over gRPC.
struct RemoteVolumeServer: VolumeServerCalls {
    /// How long copying a volume, and changing its setting, may take.
    private static let copyTimeout = Duration.seconds(24 * 3600)
    private static let configureTimeout = Duration.seconds(60)

    let address: PeerAddress
    let channels: PeerChannels

    var peer: any VolumeServerPeer { GRPCVolumeServerPeer(address, channels: channels) }

    func copyVolume(
        _ id: VolumeID, from source: PeerAddress, isJoining: Bool,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(PeerError) {
        let request = VolumeServerPb_VolumeCopyRequest.with {
            $0.volumeID = id
            $0.sourceDataNode = source.long
            $0.isJoining = isJoining
        }
        try await channels.stream(address, timeout: RemoteVolumeServer.copyTimeout) { client in
            try await client.serverStreaming(VolumeServerPb_VolumeServer.volumeCopy, request) {
                for try await response in $0 where response.processedBytes > 0 {
                    progress(UInt64(response.processedBytes))
                }
            }
        }
    }

    func configure(_ id: VolumeID, _ replication: ReplicaPlacement) async throws(PeerError) {
        let response = try await channels.call(
            address, timeout: RemoteVolumeServer.configureTimeout,
            VolumeServerPb_VolumeServer.volumeConfigure,
            .with {
                $0.volumeID = id
                $0.replication = "\(replication)"
            })
        guard response.error.isEmpty else { throw PeerError(.failed, response.error) }
    }

    func deleteReplica(_ id: VolumeID) async throws(PeerError) {
        _ = try await channels.call(
            address, timeout: GRPCVolumeServerPeer.changeTimeout,
            VolumeServerPb_VolumeServer.volumeDelete,
            .with {
                $0.volumeID = id
                $0.isFromLeader = true
                $0.keepsDuplicate = true
            })
    }

    /// The count is that beside the one other replica which lacks least; a thorough comparison stops early.
    func countUniqueFiles(_ comparison: LegacyComparison) async throws(PeerError) -> UInt64 {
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
