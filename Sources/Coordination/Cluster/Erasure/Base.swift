package import Model
import ReplicaControl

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

    /// Why a replica cannot vouch for the objects, the gravest reason first.
    let fault: (server: String, reason: ObjectFault)?

    init(_ encoding: Encoding, in set: ReplicaSet) {
        self.encoding = encoding
        guard encoding.kind == .objects else {
            let shards = ShardSet(encoding, among: set.shards)
            self.shards = shards
            fault = nil
            isComplete = shards.isComplete
            isReadable = shards.isReadable
            isDoubtful = shards.hasTooFewIntact
            return
        }
        // The masters have no keys, so the word of the replicas takes the place of the shards' heartbeats.
        var readers = set.members.filter { $0.base?.id == encoding.id }
        if readers.isEmpty {
            readers = set.replicas.compactMap(\.observed).filter { $0.base?.id == encoding.id }
        }
        let faults = readers.compactMap { reader in
            reader.status?.objectFault.map { (reader.server.url, $0) }
        }
        shards = nil
        fault = faults.max { $0.1.code < $1.1.code }
        isComplete = faults.isEmpty
        isReadable = faults.isEmpty && !readers.isEmpty
        isDoubtful = faults.contains(where: \.1.isLoss)
    }

    /// Whether members should rather use another base; an outage of the store is no reason for that.
    var isLost: Bool { shards == nil ? isDoubtful : !isReadable }
}

extension Planner {
    func requireReadable(_ base: Base, of set: ReplicaSet) throws(Obstacle) {
        if let shards = base.shards {
            try ShardPlanner(planner: self, set: set).requireReadable(shards)
        }
        guard let (server, reason) = base.fault else { return }
        throw Obstacle(
            reason == .unchecked ? .busy : .refused,
            "\(server) cannot read all of volume \(set.id): \(reason); see weed status")
    }
}
