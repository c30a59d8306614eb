package import Model
import ReplicaControl

/// The catalog's volumes by bucket, which is derived from its rows and not stored.
package struct BucketTable: Sendable, Hashable {
    /// How a data volume is stored, as far as that matters for the names.
    package struct DataForm: Sendable, Hashable {
        package let replication: ReplicaPlacement
        package let diskType: String
        package let isTiered: Bool

        fileprivate init(_ row: VolumeRow) {
            replication = row.replication
            diskType = row.diskType
            isTiered = row.encodings.listed.contains { $0.isReady && $0.encoding.kind == .objects }
        }
    }

    /// The volumes, other than deleted ones, in the two collections that a bucket's name implies.
    package struct Volumes: Sendable, Hashable {
        package fileprivate(set) var names: Set<VolumeID> = []
        /// Without a names volume, these may be those of an ordinary collection.
        package fileprivate(set) var data: Set<VolumeID> = []
        /// The number of ``data`` volumes of each form, so that nobody has to read all their rows.
        package fileprivate(set) var dataForms: [DataForm: Int] = [:]
    }

    private var volumes: [BucketName: Volumes] = [:]

    package subscript(bucket: BucketName) -> Volumes { volumes[bucket] ?? Volumes() }

    /// The buckets that have a names volume, sorted.
    package var all: [BucketName] { volumes.filter { !$0.value.names.isEmpty }.keys.sorted() }

    /// Whether no bucket has a names volume.
    package var isEmpty: Bool { volumes.values.allSatisfy(\.names.isEmpty) }

    /// Returns the bucket to which a collection belongs, or `nil` for an ordinary collection.
    package func owner(of collection: String) -> BucketName? {
        switch CollectionKind(collection) {
        case .files: nil
        case .bucketData(let bucket): self[bucket].names.isEmpty ? nil : bucket
        case .bucketNames(let bucket): bucket
        }
    }

    mutating func replace(_ old: VolumeRow?, with new: VolumeRow?) {
        if let old { count(old, by: -1) }
        if let new { count(new, by: 1) }
    }

    private mutating func count(_ row: VolumeRow, by step: Int) {
        guard row.stage != .deleted, let bucket = CollectionKind(row.collection).bucket else {
            return
        }
        // The entry leaves the table meanwhile, or each change would copy its sets.
        var entry = volumes.removeValue(forKey: bucket) ?? Volumes()
        if row.collection == bucket.dataCollection {
            if step > 0 { entry.data.insert(row.id) } else { entry.data.remove(row.id) }
            let form = DataForm(row)
            let count = entry.dataForms[form, default: 0] + step
            entry.dataForms[form] = count > 0 ? count : nil
        } else {
            if step > 0 { entry.names.insert(row.id) } else { entry.names.remove(row.id) }
        }
        if entry != Volumes() { volumes[bucket] = entry }
    }
}
