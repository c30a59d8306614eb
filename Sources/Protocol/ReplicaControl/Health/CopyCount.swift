import Model

/// The number of volumes whose replication setting asks for a certain number of copies, or that
/// are erasure-coded with a certain ratio.
package struct CopyCount: Sendable, Codable {
    package let copies: Int
    package let volumes: Int
    /// The ratio of erasure-coded volumes, whose ``copies`` counts their thin replicas.
    package let ratio: String?
    /// `true` for tiered volumes, whose ``copies`` are thin too.
    package let isTiered: Bool?

    package init(copies: Int, volumes: Int, ratio: String? = nil, isTiered: Bool? = nil) {
        self.isTiered = isTiered
        self.copies = copies
        self.volumes = volumes
        self.ratio = ratio
    }

    private var copiesText: String {
        if isTiered == true { return "tiered data with \(Quantity.count(copies, "thin replica"))" }
        return ratio.map { "\($0) shards" } ?? (copies == 1 ? "one copy" : "\(copies) copies")
    }

    /// Describes a healthy cluster, as in `4 volumes have one copy, 1 volume has 2 copies`.
    package static func actual(_ counts: [CopyCount]) -> String {
        let parts = counts.map {
            "\(Quantity.count($0.volumes, "volume has", "volumes have")) \($0.copiesText)"
        }
        return parts.isEmpty ? "0 volumes" : parts.joined(separator: ", ")
    }

    /// Describes the settings without claiming that they are met, as in `2 copies for 6 volumes`.
    package static func configured(_ counts: [CopyCount]) -> String {
        counts.map { "\($0.copiesText) for \(Quantity.count($0.volumes, "volume"))" }
            .joined(separator: ", ")
    }
}
