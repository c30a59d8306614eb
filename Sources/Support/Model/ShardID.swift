/// Identifies a shard.
///
/// All intact copies of a shard have the same bytes.
package struct ShardID: Sendable, Hashable, Comparable, CustomStringConvertible {
    package var volume: VolumeID
    package var encoding: EncodingID
    /// The data shards are numbered from 0, and the parity shards follow.
    package var number: Int

    package init(volume: VolumeID, encoding: EncodingID, number: Int) {
        self.volume = volume
        self.encoding = encoding
        self.number = number
    }

    package static func < (left: ShardID, right: ShardID) -> Bool {
        (left.volume, left.encoding, left.number) < (right.volume, right.encoding, right.number)
    }

    package var description: String {
        "shard \(number) of volume \(volume) (encoding \(Encoding.name(of: encoding)))"
    }
}
