internal import Model
package import ReplicaControl
package import WireMessages

extension UnconvertedShardEntry {
    package var message: MasterPb_VolumeEcShardInformationMessage {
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
