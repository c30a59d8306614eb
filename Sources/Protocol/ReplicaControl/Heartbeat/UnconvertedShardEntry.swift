package import Model

/// The shards in SeaweedFS's format that one directory has of a volume, as heartbeats list them.
package struct UnconvertedShardEntry: Sendable, Equatable {
    package var volume: VolumeName
    package var diskID: UInt32
    package var diskType: String
    package var ratio = ShardRatio.standard
    /// Bit `n` stands for shard `n`.
    package var numbers: UInt32 = 0
    /// The size of each shard, in the order of their numbers.
    package var sizes: [UInt64] = []
    /// When the volume expires, in Unix seconds; 0 if it has no TTL.
    package var expiresAt: UInt64 = 0
    /// When the volume was encoded, in Unix nanoseconds; 0 if that is unknown.
    package var encodedAt: UInt64 = 0
    package var fileCount: UInt64 = 0
    /// SeaweedFS's tools add this number up over all entries of a volume.
    package var deleteCount: UInt64 = 0

    package init(_ volume: VolumeName, diskID: UInt32, diskType: String) {
        self.volume = volume
        self.diskID = diskID
        self.diskType = diskType
    }
}
