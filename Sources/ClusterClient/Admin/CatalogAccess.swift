import Model

/// Whether a leader's catalog and jobs can be reached.
package enum CatalogAccess: Sendable, Equatable {
    case available
    /// The leader has none: it runs SeaweedFS or 0.1.
    case absent
    /// The leader has them, and runs with `-disableHttp`.
    case disabled
}

/// The part of `/cluster/report` that tells of missing volumes; the report is served to every caller.
struct HealthSummary: Decodable, Sendable {
    struct Issue: Decodable { var effect: String? }

    var isLeader: Bool
    var troubles: [Issue]
    /// `nil` from 0.1.
    var catalog: Bool?
    var volumesUnavailable, volumesDiverged: Int?
}

extension AdminSession {
    /// Finds out what kind of leader the cluster has; throws if it refuses the caller or fails.
    package func catalogAccess() async throws(ClientFailure) -> CatalogAccess {
        if try await client.find(ListedJob.All.self, at: "/vol/jobs", [("id", "0")]) != nil {
            return .available
        }
        return try await healthSummary()?.catalog == nil ? .absent : .disabled
    }

    /// Whether the leader runs jobs; SeaweedFS and 0.1 do not.
    ///
    /// Throws if they cannot be reached: the procedures for older masters would work against them.
    package func hasJobs() async throws(ClientFailure) -> Bool {
        let access = try await catalogAccess()
        guard access != .disabled else { throw AdminSession.disabledHTTP }
        return access == .available
    }

    /// The cluster's topology id; empty if its leader tells none.
    package func topologyID() async throws(ClientFailure) -> String {
        if let id = try await client.find(MasterStatus.self, at: "/cluster/status")?.topologyID {
            return id
        }
        // SeaweedFS has it only behind its white list. Without it, a cluster is recognized by its volumes.
        let answer = try await client.send("GET", "/dir/status", [], isFollowing: true).answer
        guard answer.status < 500 else { throw ClientFailure("\(leader.http): \(answer.failure)") }
        return MasterStatus(answer)?.topologyID ?? ""
    }

    static var disabledHTTP: ClientFailure {
        ClientFailure(
            "the leader runs with -disableHttp, and this command needs its HTTP API: restart the "
                + "masters without that flag, and restrict access with -whiteList")
    }

    /// `nil` from SeaweedFS.
    func healthSummary() async throws(ClientFailure) -> HealthSummary? {
        // A follower would answer for itself, and knows no volumes.
        let summary = try await client.asking(only: leader).find(
            HealthSummary.self, at: "/cluster/report")
        guard summary?.isLeader != false else {
            throw ClientFailure("\(leader.http) is no longer the leader: try again")
        }
        return summary
    }
}
