package import Allocation
import Model

extension ReplicaSet {
    /// Returns whether this is an empty names volume of a bucket that has a later one.
    ///
    /// An interrupted creation leaves such a volume. New masters do not know that it was given up,
    /// and its adoption would stop the bucket. Only the replicas count as evidence, because a
    /// recovered log may be outdated, and `weed raft adopt` has none.
    package func isAbandonedNames(in catalog: Catalog) -> Bool {
        guard isLive, let bucket = kind.bucketOfNames,
            catalog.buckets[bucket].names.contains(where: { $0 > id })
        else { return false }
        return replicas.contains { $0.observed != nil }
            && replicas.allSatisfy { $0.observed?.isEmpty ?? $0.hasVanished }
    }
}
