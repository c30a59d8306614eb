import Model
package import ReplicaControl

/// Counts the volume slots that shards take, and the space that replacing them would need.
///
/// With k data shards, each takes 1/k of a slot.
package struct ShardSlots {
    /// The parts of a slot.
    ///
    /// A shard's share is rounded down, so that k shards fit into one slot.
    private static let parts = 1 << 30

    private var counted = ShardTable()
    private var partsByDirectory: [Int: Int] = [:]
    /// The total size of each encoding's shards, by directory.
    private var sizes: [Int: [EncodingID: Int64]] = [:]

    package init() {}

    /// Counts the changes, and returns the whole slots taken and the size of the largest encoding,
    /// for each directory that had any.
    package mutating func update(to shards: ShardTable) -> [Int: (slots: Int, largestSet: UInt64)] {
        let (changed, removed) = shards.changes(since: counted)
        var directories: Set<Int> = []
        for id in changed.map(\.id) + removed {
            for case (let shard?, let sign) in [(counted[id], -1), (shards[id], 1)] {
                let directory = Int(shard.diskID)
                let share = ShardSlots.parts / (shard.ratio ?? .standard).data
                partsByDirectory[directory, default: 0] += sign * share
                let size = sizes[directory]?[id.encoding] ?? 0
                let total = size + Int64(sign) * Int64(clamping: shard.size)
                sizes[directory, default: [:]][id.encoding] = total == 0 ? nil : total
                directories.insert(directory)
            }
        }
        counted = shards
        return directories.reduce(into: [:]) { usage, directory in
            usage[directory] = (
                (partsByDirectory[directory, default: 0] + ShardSlots.parts - 1) / ShardSlots.parts,
                UInt64(clamping: sizes[directory]?.values.max() ?? 0)
            )
        }
    }
}
