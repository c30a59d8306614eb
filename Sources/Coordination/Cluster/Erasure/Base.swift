package import Model
import ReplicaControl

/// The state of a base, which is the data that the thin replicas of a volume read from.
///
/// A base is stored either in shards or in the object store. This type gives both the same answers.
package struct Base: Sendable {
    package let encoding: Encoding
    /// The shards, or `nil` if the base is in the object store.
    package let shards: ShardSet?
    /// Whether nothing is known to be missing or damaged, so that other copies may be deleted.
    package let isComplete: Bool
    /// Whether reads are expected to succeed.
    package let isReadable: Bool
    /// Whether some files may be beyond repair.
    let isDoubtful: Bool

    /// The gravest fault that a replica reports about the objects, with that replica's server.
    let fault: (server: String, reason: TierFault)?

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
        // The masters have no keys for the bucket, so they rely on what the replicas report.
        var readers = set.members.filter { $0.base?.id == encoding.id }
        if readers.isEmpty {
            readers = set.replicas.compactMap(\.observed).filter { $0.base?.id == encoding.id }
        }
        let faults = readers.compactMap { reader in
            reader.status?.objectFault.map { (server: reader.server.url, reason: $0) }
        }
        shards = nil
        fault = faults.max { $0.reason.code < $1.reason.code }
        isComplete = faults.isEmpty
        isReadable = faults.isEmpty && !readers.isEmpty
        isDoubtful = faults.contains(where: \.reason.isLoss)
    }

    /// Whether the base has lost data, so that members should use another one; an outage of the
    /// store is no loss.
    var isLost: Bool { shards == nil ? isDoubtful : !isReadable }
}
