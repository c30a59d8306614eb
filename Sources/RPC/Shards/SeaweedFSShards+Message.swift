package import Model
package import ReplicaControl
internal import WireMessages

extension SeaweedFSShardEntry {
    var message: MasterPb_VolumeEcShardInformationMessage {
        .with {
            ($0.id, $0.collection) = (volume.id, volume.collection)
            ($0.diskID, $0.diskType) = (diskID, diskType)
            ($0.ecIndexBits, $0.shardSizes) = (numbers, sizes.map { Int64(clamping: $0) })
            ($0.expireAtSec, $0.encodeTsNs) = (expiresAt, Int64(clamping: encodedAt))
            ($0.fileCount, $0.deleteCount) = (fileCount, deleteCount)
            ($0.dataShards, $0.parityShards) = (UInt32(ratio.data), UInt32(ratio.parity))
        }
    }
}

extension RemoteMaster: SeaweedFSShardLocator {
    package func seaweedFSLocations(of volume: VolumeID) async throws(PeerError) -> [ShardLocation]
    {
        guard let leader = heartbeat.membership?.master else {
            throw PeerError(.unreachable, heartbeat.problem)
        }
        let response = try await channels.call(
            leader, timeout: RemoteMaster.leaderCallTimeout, MasterPb_Seaweed.lookupEcVolume,
            .with { $0.volumeID = volume })
        return response.shardIDLocations.flatMap { shard in
            shard.locations.compactMap { place -> ShardLocation? in
                PeerAddress(advertised: place.url, grpcPort: Int(place.grpcPort)).map {
                    ShardLocation(number: Int(shard.shardID), server: $0)
                }
            }
        }
    }
}
