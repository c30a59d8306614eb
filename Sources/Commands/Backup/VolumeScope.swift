package import ClusterClient
package import Model

/// A selection of volumes: some ids, a collection, or all volumes.
package struct VolumeScope: Sendable, Codable, Equatable, CustomStringConvertible {
    /// The lowest selected id.
    ///
    /// The other ids are stored apart, so that a reader that knows only this field does not take a
    /// backup of several volumes for one of the whole cluster.
    private let volume: VolumeID?
    private let others: Set<VolumeID>?
    /// The collection; an empty name selects the default collection, and `nil` selects any.
    package let collection: String?

    package init(volume: VolumeID? = nil, collection: String? = nil) {
        self.init(ids: volume.map { [$0] } ?? [], collection: collection)
    }

    /// Creates a selection; an empty `ids` selects any id.
    package init(ids: [VolumeID], collection: String?) {
        volume = ids.min()
        self.collection = collection
        others = ids.count > 1 ? Set(ids.sorted().dropFirst()) : nil
    }

    private enum CodingKeys: String, CodingKey { case volume, others, collection }

    /// Encodes the ids in ascending order, so that a selection is always stored as the same bytes.
    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encodeIfPresent(volume, forKey: .volume)
        try fields.encodeIfPresent(others?.sorted(), forKey: .others)
        try fields.encodeIfPresent(collection, forKey: .collection)
    }

    /// The selected ids in ascending order; empty if any id is selected.
    package var ids: [VolumeID] { volume.map { [$0] + (others ?? []).sorted() } ?? [] }

    var namesVolumes: Bool { volume != nil }

    private func includes(_ id: VolumeID) -> Bool {
        volume == nil || id == volume || others?.contains(id) == true
    }

    package var isEverything: Bool { volume == nil && collection == nil }

    package func contains(_ name: VolumeName) -> Bool {
        includes(name.id) && selects(collection: name.collection)
    }

    func selects(collection name: String) -> Bool {
        guard let collection else { return true }
        return collection.isExactly(name) || name == CollectionKind(collection).companion
    }

    /// Whether every volume of another scope is in this one.
    func covers(_ other: VolumeScope) -> Bool {
        (!namesVolumes || (other.namesVolumes && other.ids.allSatisfy(includes)))
            && (collection == nil || other.collection.map(selects(collection:)) == true)
    }

    package var description: String {
        (namesVolumes ? "volume\(others == nil ? "" : "s") \(ids.ranges)" : "volume")
            + (collection.map { $0.isEmpty ? " without a collection" : " in collection \"\($0)\"" }
                ?? "")
    }
}

extension VolumeName {
    /// The position of a volume in a backup or restore, both of which take the names of buckets first.
    var copyOrder: (Int, VolumeID) { (CollectionKind(collection).holdsNames ? 0 : 1, id) }
}

/// A callback that receives each volume's result as soon as it is known.
package typealias VolumeReport = @Sendable (VolumeID, Result<String, ClientFailure>) -> Void
