package import Model
internal import ReplicaControl

/// The state of the data that thin replicas read from, wherever that is stored.
package struct Base: Sendable {
    package let encoding: Encoding
    /// The shards, for the planners that place them and the reports that list them.
    package let shards: ShardSet?
    /// Whether nothing is known to be missing or damaged, so that other copies may go.
    package let isComplete: Bool
    /// Whether reads are expected to succeed.
    package let isReadable: Bool
    /// Whether some files may be beyond repair.
    let isDoubtful: Bool

    init(_ encoding: Encoding, in set: ReplicaSet) {
        let shards = ShardSet(encoding, among: set.shards)
        (self.encoding, self.shards) = (encoding, shards)
        (isComplete, isReadable, isDoubtful) = (
            shards.isComplete, shards.isReadable, shards.hasTooFewIntact
        )
    }
}

extension Planner {
    func requireReadable(_ base: Base, of set: ReplicaSet) throws(Obstacle) {
        if let shards = base.shards {
            try ShardPlanner(planner: self, set: set).requireReadable(shards)
        }
    }
}
