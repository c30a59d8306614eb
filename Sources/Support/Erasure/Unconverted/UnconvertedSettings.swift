import FoundationEssentials
package import Model

/// What SeaweedFS's `.vif` file says about an erasure-coded volume.
package struct UnconvertedSettings: Sendable, Equatable {
    private static let smallBlock: UInt64 = 1 << 20
    private static let largeBlock: UInt64 = 1 << 30
    /// A size above this limit is treated as unknown, which keeps the arithmetic from overflowing.
    private static let sizeLimit: UInt64 = 1 << 48

    /// The format version of the records.
    package private(set) var version: UInt8 = 3
    package private(set) var ratio = ShardRatio.standard
    /// When the volume was encoded, in Unix nanoseconds; 0 if that is unknown.
    package private(set) var encodedAt: UInt64 = 0
    /// When the volume expires, in Unix seconds; 0 if it has no TTL.
    package private(set) var expiresAt: UInt64 = 0
    private var dataSize: UInt64 = 0
    private var blockSize: UInt64 = 0

    /// Decodes a file; empty or malformed content gives the defaults.
    package init(_ bytes: [UInt8] = []) {
        guard let file = try? JSONDecoder().decode(Fields.self, from: Data(bytes)) else { return }
        if (1...3).contains(file["version"]) { version = UInt8(file["version"]) }
        expiresAt = max(file["expireAtSec"], file["DestroyTime"])
        if file["datFileSize"] <= Self.sizeLimit { dataSize = file["datFileSize"] }
        guard let shards = file.members["ecShardConfig"] else { return }
        let data = shards["dataShards"]
        let parity = shards["parityShards"]
        ratio = ShardRatio(data: Int(clamping: data), parity: Int(clamping: parity)) ?? ratio
        encodedAt = shards["encodeTsNs"]
        if shards["blockSize"] <= Self.sizeLimit { blockSize = shards["blockSize"] }
    }

    /// Returns whether shards with this time of encoding may belong to the same encoding.
    package func matches(encodedAt other: UInt64) -> Bool {
        encodedAt == other || encodedAt == 0 || other == 0
    }

    /// Returns the layouts that shards of this size may have, the most likely first.
    ///
    /// Only the records can tell which of several is right. The file may be missing, and SeaweedFS's
    /// releases disagree about a volume that ends with a large row.
    package func layouts(shardSize: UInt64) -> [ShardLayout] {
        let count = ratio.data
        guard blockSize == 0 else { return [ShardLayout(dataShards: count, blockSize: blockSize)] }
        let size = min(max(shardSize, 1), Self.sizeLimit)
        let (length, row) =
            dataSize > 0 ? (dataSize, UInt64(count) * Self.largeBlock) : (size, Self.largeBlock)
        let rows = length % row == 0 ? [length / row, length / row - 1] : [length / row]
        let striped = rows.map {
            ShardLayout(dataShards: count, blockSize: Self.smallBlock, largeRows: $0)
        }
        return dataSize > 0 ? striped : striped + [ShardLayout(dataShards: count, blockSize: size)]
    }
}

/// The numbers in a JSON value; SeaweedFS writes those of 64 bits as strings.
private struct Fields: Decodable {
    private static let depthLimit = 2

    var number: UInt64 = 0
    var members: [String: Fields] = [:]

    init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        number = (try? value.decode(UInt64.self)) ?? (try? UInt64(value.decode(String.self))) ?? 0
        if decoder.codingPath.count < Fields.depthLimit {
            members = (try? value.decode([String: Fields].self)) ?? [:]
        }
    }

    subscript(name: String) -> UInt64 { members[name]?.number ?? 0 }
}
