package import AdminDocuments
package import ClusterClient
package import Model
package import ReplicaControl

extension ClusterClient {
    /// Fetches all catalog entries that match the query parameters of `/vol/replicas`.
    package func catalog(_ parameters: [(String, String)]) async throws(ClientFailure)
        -> [CatalogVolume]
    {
        var volumes = [CatalogVolume]()
        var next = VolumeID?(0)
        while let first = next {
            let page = try await ask(
                CatalogPage.self, "GET", "/vol/replicas",
                parameters + [("from", "\(first)")],
                retriesUnreachable: true)
            volumes += page.volumes
            next = page.summary.next
        }
        return volumes
    }

    /// Fetches the volumes with any of these health issues, optionally only those on `node`.
    package func catalog(with issues: [VolumeIssue.Kind], on node: PeerAddress? = nil)
        async throws(ClientFailure) -> [CatalogVolume]
    {
        let names = issues.map(\.rawValue).joined(separator: ",")
        return try await catalog([("issue", names)] + (node.map { [("node", $0.http)] } ?? []))
    }

    package func catalogVolume(_ id: VolumeID) async throws(ClientFailure) -> CatalogVolume? {
        try await catalog([("volumeId", "\(id)")]).first
    }

    /// Fetches the volumes that have shards, including those that are not in the catalog.
    package func volumesWithShards(_ id: VolumeID? = nil) async throws(ClientFailure)
        -> [CatalogVolume]
    {
        try await catalog([("encoded", "true")] + (id.map { [("volumeId", "\($0)")] } ?? []))
    }

    /// Throws if the volume's files are only in SeaweedFS's shards.
    package func checkConverted(_ id: VolumeID) async throws(ClientFailure) {
        if try await volumesWithShards(id).contains(where: \.isUnconverted) {
            throw ClientFailure.unconverted(id)
        }
    }

    package func requireVolume(_ id: VolumeID) async throws(ClientFailure) -> CatalogVolume {
        if let volume = try await catalogVolume(id) { return volume }
        try await checkConverted(id)
        throw ClientFailure.unknownVolume
    }
}

extension ClientFailure {
    /// The failure for a volume that is not in the catalog.
    package static let unknownVolume = ClientFailure(
        "not on any connected server; see `weed volume list`")
}
