import Model
import WireMessages

extension ShardInfo {
    /// Converts a volume server's report of its erasure-coded shards.
    init(_ message: MasterPb_VolumeEcShardInformationMessage) {
        self.init(
            id: message.id, collection: message.collection, ecIndexBits: message.ecIndexBits,
            diskType: message.diskType, expireAtSecond: message.expireAtSec, diskID: message.diskID,
            shardSizes: message.shardSizes, fileCount: message.fileCount,
            deleteCount: message.deleteCount, encodedAt: message.encodeTsNs,
            ratio: ShardRatio(data: Int(message.dataShards), parity: Int(message.parityShards)))
    }

    /// The protobuf representation for volume listings.
    var message: MasterPb_VolumeEcShardInformationMessage {
        .with {
            $0.id = id
            $0.collection = collection
            $0.ecIndexBits = ecIndexBits
            $0.diskType = diskType
            $0.expireAtSec = expireAtSecond
            $0.diskID = diskID
            $0.shardSizes = shardSizes
            $0.fileCount = fileCount
            $0.deleteCount = deleteCount
            $0.encodeTsNs = encodedAt
        }
    }
}
