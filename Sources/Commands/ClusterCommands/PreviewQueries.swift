package import AdminClient
import AdminDocuments
package import ClusterClient
import CommandSupport
import Model
import ReplicaControl
import WireMessages

/// The read-only requests that the dry runs of several commands share.
extension AdminSession {
    /// Has the leader plan a job, and returns the line that `describe` makes of the plan.
    ///
    /// Throws the leader's refusal. SeaweedFS gives no plan, and the line then says so.
    @discardableResult
    func planned(
        _ request: PlanRequest, _ describe: (JobPlan?) -> String = { _ in "" }
    ) async throws(CommandFailure) -> String {
        guard
            let reply = try await client.find(
                JobPlan.One.self, at: "/vol/plan", request.query, namesMaster: false)
        else {
            return describe(nil) + "; this leader cannot check placement or other obstacles"
        }
        return describe(reply.plan)
    }

    /// Returns the address of the server with this address or id, or throws if it is not connected.
    func connectedServer(_ node: String) async throws(CommandFailure) -> PeerAddress {
        let listing = try await ask(MasterPb_Seaweed.volumeList, .with { $0.topologyOnly = true })
        let servers = listing.topologyInfo.dataCenterInfos.flatMap(\.rackInfos).flatMap(
            \.dataNodeInfos)
        let found = servers.first { $0.id == node || $0.peerAddress?.http == node }
        guard let address = found?.peerAddress else {
            throw CommandFailure("\(node) is not a connected volume server; see `weed status`")
        }
        return address
    }

    /// Throws if the leader has no place for a volume with these query parameters.
    ///
    /// SeaweedFS cannot be asked, and always passes.
    func checkPlacement(_ parameters: [(String, String)]) async throws(CommandFailure) {
        _ = try await client.find(PlacementPlan.self, at: "/vol/placement", parameters)
    }

    /// Throws if no volume takes uploads with these options, and none can be created.
    package func checkRoom(for options: UploadOptions) async throws {
        var options = options
        if let report = try await rules(for: options.collection)?.first {
            if report.collections?.contains(where: \.overQuota) == true {
                throw CommandFailure(
                    "collection \(options.collection.shellWord) has reached its quota: delete files, "
                        + "or raise it with `weed collection set`")
            }
            let rule = report.rule
            if options.replication.isEmpty { options.replication = rule[.replication] ?? "" }
            if options.ttl.isEmpty { options.ttl = rule[.ttl] ?? "" }
            if options.disk.isEmpty { options.disk = rule[.disk] ?? "" }
        }
        let ttl = try TimeToLive(parsing: options.ttl)
        let hasVolume = try await volumes(collection: options.collection).contains { volume in
            let info = volume.info
            return volume.reason == nil && info.ttl.seconds == ttl.seconds
                && ["", "\(info.replication)"].contains(options.replication)
                && info.diskType == (options.disk == "hdd" ? "" : options.disk)
                && volume.replicas.contains { ["", $0.dataCenter].contains(options.dataCenter) }
        }
        guard !hasVolume else { return }
        try await checkPlacement([
            ("collection", options.collection), ("replication", options.replication),
            ("ttl", options.ttl), ("disk", options.disk), ("dataCenter", options.dataCenter),
        ])
    }
}

extension ListedVolume {
    /// The number of files, the size and the servers, for messages.
    var contents: String {
        guard unconverted == nil else { return "SeaweedFS's shards on \(shardHolders.listed())" }
        guard !replicas.isEmpty else { return "no replica is connected" }
        return "\(Quantity.count(files, "file")), \(Quantity.size(info.size)), on "
            + Set(replicas.map(\.node.http) + shardHolders).sorted().listed()
    }
}

extension [ListedVolume] {
    /// A clause to append to a count of these volumes' files; empty if the count is complete.
    var uncounted: String {
        (contains { $0.replicas.isEmpty && $0.unconverted == nil }
            ? "; the files of unavailable volumes are not counted" : "")
            + (contains { $0.unconverted != nil }
                ? "; the files in SeaweedFS's shards are not counted" : "")
    }
}
