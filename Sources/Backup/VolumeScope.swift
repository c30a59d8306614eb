package import ClusterClient
package import Model

/// The volumes that a backup or a restore is about: one, those of a collection, or all.
package struct VolumeScope: Sendable, Codable, Equatable, CustomStringConvertible {
    package let volume: VolumeID?
    /// Empty for the volumes without one.
    package let collection: String?

    package init(volume: VolumeID? = nil, collection: String? = nil) {
        (self.volume, self.collection) = (volume, collection)
    }

    package var isEverything: Bool { volume == nil && collection == nil }

    package func contains(_ name: VolumeName) -> Bool {
        name.id == volume ?? name.id && collection?.isExactly(name.collection) ?? true
    }

    /// Whether every volume of another scope is in this one.
    func covers(_ other: VolumeScope) -> Bool {
        (volume == nil || volume == other.volume)
            && collection.map { other.collection?.isExactly($0) == true } ?? true
    }

    package var description: String {
        "volume" + (volume.map { " \($0)" } ?? "")
            + (collection.map { $0.isEmpty ? " without a collection" : " in collection \"\($0)\"" }
                ?? "")
    }
}

/// Is told what became of a volume, as soon as that is known.
package typealias VolumeReport = @Sendable (VolumeID, Result<String, ClientFailure>) -> Void
