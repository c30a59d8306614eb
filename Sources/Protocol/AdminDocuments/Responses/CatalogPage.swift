package import Model

/// One response of `/vol/replicas`.
///
/// The leader does not build this value. It streams the volumes under ``volumesKey``, and then
/// writes the fields of the ``Summary``.
package struct CatalogPage: Sendable, Decodable {
    /// The fields that follow the volumes.
    package struct Summary: Sendable, Codable {
        /// The id at which the next page begins, or `nil` on the last page.
        package var next: VolumeID?
        /// The volumes in SeaweedFS's shards that no connected server has; only on the first page.
        package var absentSeaweedFSVolumes: [VolumeID]?
        /// Whether the leader is still waiting for its volume servers.
        package var isWarmingUp: Bool

        package init(isWarmingUp: Bool) { self.isWarmingUp = isWarmingUp }
    }

    private enum Key: CodingKey { case volumes }

    package static let volumesKey = Key.volumes.stringValue

    package let volumes: [CatalogVolume]
    package let summary: Summary

    package init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: Key.self)
        volumes = try fields.decode([CatalogVolume].self, forKey: .volumes)
        summary = try Summary(from: decoder)
    }
}
