import Model
import ReplicaControl

/// A bucket that the source has deleted, and that the standby still keeps.
///
/// A new bucket of its name has the same collections, so the two must never be on the standby together.
struct KeptBucket {
    private let name: BucketName
    private let source: SiteView
    private let standby: SiteView

    /// Returns `nil` unless the collection belongs to such a bucket.
    init?(collection: String, source: SiteView, standby: SiteView) {
        guard let name = CollectionKind(collection).bucket else { return nil }
        self.name = name
        self.source = source
        self.standby = standby
        guard keepsVolume(in: name.namesCollection) else { return nil }
    }

    /// Whether the source has a new bucket of this name, which waits until this one is dropped.
    var isReplaced: Bool { !source.liveVolumes(inBucket: name.namesCollection).isEmpty }

    /// Returns whether a volume may be dropped; the names go last, because they identify the bucket.
    func mayDrop(_ row: CatalogEntry) -> Bool {
        row.collection == name.dataCollection || !keepsVolume(in: name.dataCollection)
    }

    private func keepsVolume(in collection: String) -> Bool {
        standby.liveVolumes(inBucket: collection).contains { own in
            guard let row = source.row(of: own.volume) else { return false }
            return row.condition == .deleted && row.matches(own)
        }
    }
}
