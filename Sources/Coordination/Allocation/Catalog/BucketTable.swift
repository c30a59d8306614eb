package import Model

/// The catalog's volumes by bucket, which is derived from its rows and not stored.
package struct BucketTable: Sendable, Hashable {
    /// The volumes, other than deleted ones, in the two collections that a bucket's name implies.
    package struct Volumes: Sendable, Hashable {
        package fileprivate(set) var names: Set<VolumeID> = []
        /// Without a names volume, these may be those of an ordinary collection.
        package fileprivate(set) var data: Set<VolumeID> = []
    }

    private var volumes: [BucketName: Volumes] = [:]

    package subscript(bucket: BucketName) -> Volumes { volumes[bucket] ?? Volumes() }

    /// The buckets that have a names volume, sorted.
    package var all: [BucketName] { volumes.filter { !$0.value.names.isEmpty }.keys.sorted() }

    /// Returns the bucket to which a collection belongs, or `nil` for an ordinary collection.
    package func owner(of collection: String) -> BucketName? {
        guard let bucket = BucketName(dataCollection: collection) else {
            return BucketName(namesCollection: collection)
        }
        return self[bucket].names.isEmpty ? nil : bucket
    }

    mutating func replace(_ old: VolumeRow?, with new: VolumeRow?) {
        let before = old?.stage == .deleted ? nil : old
        let after = new?.stage == .deleted ? nil : new
        guard before?.collection != after?.collection else { return }
        if let before { change(in: before.collection) { $0.remove(before.id) } }
        if let after { change(in: after.collection) { $0.insert(after.id) } }
    }

    private mutating func change(in collection: String, _ body: (inout Set<VolumeID>) -> Void) {
        guard let bucket = BucketName(collection: collection) else { return }
        if collection == bucket.dataCollection {
            body(&volumes[bucket, default: Volumes()].data)
        } else {
            body(&volumes[bucket, default: Volumes()].names)
        }
        if volumes[bucket] == Volumes() { volumes[bucket] = nil }
    }
}
