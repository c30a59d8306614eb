package import Cluster
package import Model
package import ReplicaControl

/// A volume's entry in the leader's catalog, which exists even if no replica is connected.
package struct CatalogVolume: Sendable, Decodable {
    package struct Replica: Sendable, Decodable {
        package var node: String
        package var role: Reported<RoleName>
        package var state: Reported<ReplicaStateName>
        /// The path of the data directory on that server.
        package var directory: String?
        package var grpcPort: Int?
        /// The size in bytes and the file count; `nil` unless a server has the replica open.
        package var size, files: UInt64?
        /// Whether the replica is a witness: a member activated since its server last opened it.
        package var witness: Bool?
        var issues: [String]

        package var isOpen: Bool { size != nil }

        package func has(_ issue: VolumeIssue.Kind) -> Bool { issues.contains(issue.rawValue) }

        package var address: PeerAddress? { PeerAddress(node, grpcPort: grpcPort) }
    }

    fileprivate struct Page: Sendable, Decodable {
        var volumes: [CatalogVolume]
        var next: VolumeID?
    }

    package var volume: VolumeID
    package var collection, replication, ttl, diskType: String
    package var stage: Reported<StageName>
    package var mode: Reported<ModeName>
    package var epoch: UInt64?
    var issues: [String]
    /// The reason why a job that the volume needs cannot start.
    var obstacle: String?
    /// The id of the job that is working on the volume.
    package var job: Int?
    package var replicas: [Replica]

    package var isDeleted: Bool { stage == .deleted }
    /// Whether no up-to-date replica is connected.
    package var isUnavailable: Bool { has(.lost) || has(.onlyStale) }
    package var wanted: Int { (try? ReplicaPlacement(parsing: replication))?.copies ?? 1 }
    /// The members that are open on a connected server.
    package var members: [Replica] { replicas.filter { $0.role == .member && $0.isOpen } }
    package var missing: [Replica] { replicas.filter { $0.role == .member && !$0.isOpen } }
    /// Whether the replication protocol keeps the members equal, so that they need no comparison.
    package var isInSync: Bool { mode != .compatibility && !has(.unreplicatedChanges) }

    /// A message about missing replicas, or `nil` if none is missing.
    package var absence: String? {
        guard members.count < wanted || !missing.isEmpty else { return nil }
        let all = max(wanted, members.count + missing.count)
        return "only \(members.count) of \(all) replicas are connected and current"
    }

    /// The volume's settings, without sizes or file counts.
    package var info: VolumeInfo {
        VolumeInfo(
            id: volume, collection: collection,
            replication: (try? ReplicaPlacement(parsing: replication)) ?? .single,
            ttl: (try? TimeToLive(parsing: ttl)) ?? .none, diskType: diskType)
    }

    package func has(_ issue: VolumeIssue.Kind) -> Bool { issues.contains(issue.rawValue) }

    /// Returns the first replica on `node`, whatever its role.
    package func replica(on node: PeerAddress) -> Replica? {
        replicas.first { $0.node == node.http }
    }
}

extension ClusterClient {
    /// Fetches all catalog entries that match the query parameters of `/vol/replicas`.
    package func catalog(_ parameters: [(String, String)]) async throws(ClientFailure)
        -> [CatalogVolume]
    {
        var (volumes, next) = ([CatalogVolume](), VolumeID?(0))
        while let first = next {
            let page = try await ask(
                CatalogVolume.Page.self, "GET", "/vol/replicas",
                parameters + [("from", "\(first)")],
                retriesUnreachable: true)
            (volumes, next) = (volumes + page.volumes, page.next)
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

    package func requireVolume(_ id: VolumeID) async throws(ClientFailure) -> CatalogVolume {
        guard let volume = try await catalogVolume(id) else { throw ClientFailure.unknownVolume }
        return volume
    }
}

extension ClientFailure {
    /// The failure for a volume that is not in the catalog.
    package static let unknownVolume = ClientFailure(
        "not on any connected server; see `weed volume list`")
}
