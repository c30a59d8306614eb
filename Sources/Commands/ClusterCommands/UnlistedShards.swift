import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Model
import ReplicaControl

/// `weed volume delete -unlistedShards`.
struct UnlistedShards: VolumeChange {
    /// A volume, and those of its unlisted shards that are connected.
    struct Target: VolumeTarget {
        let id: VolumeID
        let shards: [ListedEncoding.Shard]
    }

    let admin: AdminFlags
    let selection: ClusterVolumes
    let isConfirmed: Bool

    func check() throws { try selection.checkNamedByID() }

    func plan(_ cluster: AdminSession) async throws -> [Target] {
        let ids = try await selection.ids(in: cluster)
        try await cluster.requireJobs()
        var shards: [VolumeID: [ListedEncoding.Shard]] = [:]
        for volume in try await cluster.client.volumesWithShards(ids.count == 1 ? ids[0] : nil) {
            let unlisted = (volume.encodings ?? []).filter { $0.state == .unlisted }
            shards[volume.volume] = unlisted.flatMap { $0.shards ?? [] }
        }
        return ids.map { Target(id: $0, shards: shards[$0] ?? []) }
    }

    func describe(_ target: Target, _ cluster: AdminSession) async throws -> String? {
        guard try await !cluster.plan(.discardShards, target.id).steps.isEmpty else { return nil }
        return "would lose \(try summary(of: [target]))"
    }

    func confirm(_ targets: [Target]) throws {
        let ids = targets.map(\.id)
        try Confirmation.ask(
            "volume\(ids.count == 1 ? "" : "s") \(ids.ranges): \(summary(of: targets))",
            isGiven: isConfirmed)
    }

    func perform(_ targets: [Target], _ cluster: AdminSession, _ outcomes: Outcomes) async {
        await outcomes.record(each: targets.map(\.id)) { id in
            let job = try await cluster.perform(.discardShards, id, orElse: "not deleted")
            return job?.remark ?? "unlisted shards deleted"
        }
    }

    /// Describes the volumes' unlisted shards, or throws if they have none.
    private func summary(of targets: [Target]) throws -> String {
        let shards = targets.flatMap(\.shards)
        guard !shards.isEmpty else {
            throw CommandFailure(
                "no connected server has an unlisted shard of volume \(targets.map(\.id).ranges)")
        }
        let size = Quantity.size(shards.reduce(0) { $0 + $1.size })
        return "\(Quantity.count(shards.count, "unlisted shard")), \(size), on "
            + Set(shards.map(\.node)).sorted().listed()
    }
}
