import Model
import ReplicaControl

/// Counts the volume slots that shards take: with k data shards, each takes 1/k of a slot.
struct ShardSlots {
    /// The parts of a slot.
    ///
    /// A shard's share is rounded down, so that k shards fit into one slot.
    private static let parts = 1 << 30

    private var counted = ShardTable()
    private var partsByDirectory: [Int: Int] = [:]

    /// Counts the changes, and returns the whole slots taken in each directory that had any.
    mutating func update(to shards: ShardTable) -> [Int: Int] {
        let (changed, removed) = shards.changes(since: counted)
        var slots: [Int: Int] = [:]
        for id in changed.map(\.id) + removed {
            for case (let shard?, let sign) in [(counted[id], -1), (shards[id], 1)] {
                let directory = Int(shard.diskID)
                let share = ShardSlots.parts / (shard.ratio ?? .standard).data
                let total = partsByDirectory[directory, default: 0] + sign * share
                partsByDirectory[directory] = total
                slots[directory] = (total + ShardSlots.parts - 1) / ShardSlots.parts
            }
        }
        counted = shards
        return slots
    }
}
