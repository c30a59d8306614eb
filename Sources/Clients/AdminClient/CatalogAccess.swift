import AdminDocuments
package import ClusterClient
import Model
import ReplicaControl

/// Whether a command can use the leader's HTTP routes for the catalog and jobs.
package enum CatalogAccess: Sendable, Equatable {
    case available
    /// The leader has no catalog, because it runs SeaweedFS.
    case absent
    /// The leader has a catalog, but runs with `-disableHttp`.
    case disabled
}

extension ClusterClient {
    /// Returns whether the leader serves the routes for jobs and the catalog.
    package func servesJobs() async throws(ClientFailure) -> Bool {
        try await find(ListedJob.All.self, at: "/vol/jobs", [("id", "0")]) != nil
    }

    /// Sends a request to the leader like `send`, and decodes the JSON response.
    package func ask<Found: Decodable & Sendable>(
        _ type: Found.Type, _ method: String, _ path: String, _ parameters: [(String, String)] = [],
        retriesUnreachable: Bool = false
    ) async throws(ClientFailure) -> Found {
        let (response, master) = try await send(
            method, path, parameters, retriesUnreachable: retriesUnreachable)
        guard response.status == 404 else {
            return try response.require(type, from: master, at: path)
        }
        if try await isHTTPDisabled() { throw AdminSession.disabledHTTP }
        throw ClientFailure(
            "\(master) does not support moves: it runs another version, or SeaweedFS, whose "
                + "shell has volume.move and volumeServer.evacuate")
    }

    /// Returns whether the master runs with `-disableHttp`.
    ///
    /// With that flag, a master serves its health report but not `/dir/status`.
    func isHTTPDisabled() async throws(ClientFailure) -> Bool {
        guard try await send("GET", "/dir/status", []).response.status == 404 else { return false }
        return try await send("GET", "/cluster/report", []).response.status == 200
    }
}

extension AdminSession {
    /// Probes the leader for a catalog, and throws if the request is refused or fails.
    package func catalogAccess() async throws(ClientFailure) -> CatalogAccess {
        if try await client.servesJobs() { return .available }
        return try await clusterReport() == nil ? .absent : .disabled
    }

    /// Returns whether the leader runs jobs; SeaweedFS does not.
    ///
    /// Throws if the leader runs jobs but `-disableHttp` makes them inaccessible. Returning `false`
    /// would make the calling command change replicas directly, as it does for SeaweedFS, and
    /// conflict with the leader's jobs.
    package func hasJobs() async throws(ClientFailure) -> Bool {
        let access = try await catalogAccess()
        guard access != .disabled else { throw AdminSession.disabledHTTP }
        return access == .available
    }

    /// Returns the cluster's unique id, or an empty string if the leader reports none.
    package func topologyID() async throws(ClientFailure) -> String {
        if let id = try await client.find(MasterStatus.self, at: "/cluster/status")?.topologyID {
            return id
        }
        // SeaweedFS reports the id only in `/dir/status`, to hosts on its white list. A refusal is
        // tolerated, because a cluster can also be recognized by its volumes.
        let response = try await client.send("GET", "/dir/status", [], retriesUnreachable: true)
            .response
        guard response.status < 500 else {
            throw ClientFailure("\(leader.http): \(response.failure)")
        }
        return MasterStatus(response)?.topologyID ?? ""
    }

    /// The failure of a command that needs the routes that `-disableHttp` turns off.
    package static var disabledHTTP: ClientFailure {
        ClientFailure(
            "the leader runs with -disableHttp, and this command needs its HTTP API: restart the "
                + "masters without that flag, and restrict access with -whiteList")
    }

    /// Returns why this site of a mirror may lack changes that the other one has, or `nil` if it does not.
    package func mirrorShortfall() async throws(ClientFailure) -> String? {
        guard let mirror = try await clusterReport()?.mirror else { return nil }
        switch mirror.role.name {
        case .standby where mirror.isBehind == true:
            return
                "this standby is behind, and lacks the primary's latest changes: see `weed mirror status`"
        case .fenced:
            return "this site is fenced, and receives no changes: back up the primary instead"
        default: return nil
        }
    }

    /// Returns the titles of the health issues that make requests fail, or put files at risk.
    package func seriousTroubles() async throws(ClientFailure) -> [String] {
        let troubles = try await clusterReport()?.troubles ?? []
        return troubles.filter { ["unreadable", "atRisk", "unwritable"].contains($0.effect) }
            .map(\.title)
    }

    /// Fetches the leader's health report, or returns `nil` for SeaweedFS.
    func clusterReport() async throws(ClientFailure) -> ClusterReport? {
        let report = try await client.find(ClusterReport.self, at: "/cluster/report")
        guard report?.isFromLeader != false else {
            throw ClientFailure("\(leader.http) is no longer the leader: try again")
        }
        return report
    }
}
