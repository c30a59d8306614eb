import Model
package import ReplicaControl
package import WireMessages

extension UnconvertedShardEntry {
    package var message: MasterPb_VolumeEcShardInformationMessage {
        .with {
            $0.id = volume.id
            $0.collection = volume.collection
            $0.diskID = diskID
            $0.diskType = diskType
            $0.ecIndexBits = numbers
            $0.shardSizes = sizes.map { Int64(clamping: $0) }
            $0.expireAtSec = expiresAt
            $0.encodeTsNs = Int64(clamping: encodedAt)
            $0.fileCount = fileCount
            $0.deleteCount = deleteCount
            $0.dataShards = UInt32(ratio.data)
            $0.parityShards = UInt32(ratio.parity)
        }
    }
}
