import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Model
import ReplicaControl

/// Implements `weed volume delete -unlistedShards`.
struct UnlistedShards {
    let admin: AdminFlags
    let ids: [VolumeID]

    func preview(_ preview: Preview) throws {
        try AdminSession.reading(admin.masters) { cluster in
            try await cluster.requireJobs()
            for id in ids {
                await preview.ask(volume: id) {
                    guard try await !cluster.plan(.discardShards, id).steps.isEmpty else {
                        return nil
                    }
                    return "would lose \(try await Self.summary(of: [id], cluster))"
                }
            }
        }
    }

    func delete(isConfirmed: Bool) throws {
        let summary = try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
            try await cluster.requireJobs()
            return try await Self.summary(of: ids, cluster)
        }
        try Confirmation.ask(
            "volume\(ids.count == 1 ? "" : "s") \(ids.ranges): \(summary)", isGiven: isConfirmed)
        let outcomes = Outcomes(admin.format)
        try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
            await outcomes.record(each: ids) { id async throws(CommandFailure) in
                do throws(JobFailure) {
                    return try await cluster.perform(.discardShards, id)?.remark
                        ?? "unlisted shards deleted"
                } catch {
                    throw CommandFailure("not deleted: \(error.text)")
                }
            }
        }
        try outcomes.finish()
    }

    /// Describes the volumes' unlisted shards, or throws if they have none.
    private static func summary(of ids: [VolumeID], _ cluster: AdminSession)
        async throws(CommandFailure) -> String
    {
        let wanted = Set(ids)
        let shards = try await cluster.client.volumesWithShards(ids.count == 1 ? ids[0] : nil)
            .filter { wanted.contains($0.volume) }.flatMap { $0.encodings ?? [] }
            .filter { $0.state == .unlisted }.flatMap { $0.shards ?? [] }
        guard !shards.isEmpty else {
            throw CommandFailure(
                "no connected server has an unlisted shard of volume \(ids.ranges)")
        }
        let size = Quantity.size(shards.reduce(0) { $0 + $1.size })
        return "\(Quantity.count(shards.count, "unlisted shard")), \(size), on "
            + Set(shards.map(\.node)).sorted().listed()
    }
}
