package import ReplicaControl

/// One set of a volume's shards, as `/vol/replicas` lists it.
package struct ListedEncoding: Sendable, Codable {
    /// A copy of a shard on a connected server.
    package struct Shard: Sendable, Codable {
        package var number: Int
        package var node: String
        package var directory: String?
        package var size: UInt64
        package var state: Reported<ShardStateName>

        package init(number: Int, node: String, size: UInt64, state: ShardStateName) {
            self.number = number
            self.node = node
            self.size = size
            self.state = Reported(state)
        }
    }

    package var id: String
    package var state: Reported<EncodingStateName>
    package var ratio: String?
    package var baseSize: UInt64?
    /// The numbers of the shards that no connected server has.
    package var missing: [Int]?
    package var shards: [Shard]?

    package init(id: String, state: EncodingStateName) {
        self.id = id
        self.state = Reported(state)
    }
}
