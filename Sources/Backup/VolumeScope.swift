package import ClusterClient
package import Model

/// A selection of volumes: a single volume, a collection, or all volumes.
package struct VolumeScope: Sendable, Codable, Equatable, CustomStringConvertible {
    package let volume: VolumeID?
    /// The collection; an empty name selects the default collection, and `nil` selects any.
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

/// A callback that receives each volume's result as soon as it is known.
package typealias VolumeReport = @Sendable (VolumeID, Result<String, ClientFailure>) -> Void
