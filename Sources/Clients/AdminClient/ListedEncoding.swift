package import ReplicaControl

/// One set of a volume's shards, as `/vol/replicas` lists it.
package struct ListedEncoding: Sendable, Decodable {
    /// A copy of a shard on a connected server.
    package struct Shard: Sendable, Decodable {
        package var number: Int
        package var node: String
        package var directory: String?
        package var size: UInt64
        package var state: Reported<ShardStateName>
    }

    package var id: String
    package var state: Reported<EncodingStateName>
    /// The numbers of the shards that no connected server has.
    package var missing: [Int]?
    package var baseSize: UInt64?
    package var shards: [Shard]?
}

/// A shard and its server, as jobs and plans name them.
package struct PlacedShard: Sendable, Decodable, Hashable {
    package var number: Int
    package var node: String

    package init(number: Int, node: String) {
        self.number = number
        self.node = node
    }
}
