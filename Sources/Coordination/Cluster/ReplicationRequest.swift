import Allocation
package import Model
import ReplicaControl

/// A tool's request for another replication setting, which is answered once the catalog has it.
///
/// It is no job, because the tool holds the admin lock, and adds or deletes the replicas itself.
package struct ReplicationRequest: Sendable {
    /// How long the request waits for the volume's job, which was planned for the old setting.
    private static let timeout = Duration.seconds(60)
    /// How often a commit is tried that conflicts with another change of the row.
    private static let attempts = 8

    private let id: VolumeID
    private let setting: ReplicaPlacement

    package init(_ setting: ReplicaPlacement, for id: VolumeID) {
        self.id = id
        self.setting = setting
    }

    /// Commits the setting, and returns the one that the volume's replicas are to have.
    package func perform(with executor: Executor) async throws(Obstacle) -> ReplicaPlacement {
        let environment = executor.environment
        for _ in 0..<ReplicationRequest.attempts {
            var result = Result<VolumeRow, Obstacle>.failure(Executor.lostLeadership)
            _ = try? await environment.wait(within: ReplicationRequest.timeout) {
                scheduler, map, _ -> Bool? in
                result = plan(scheduler, map)
                if case .failure(let obstacle) = result, obstacle.kind == .busy { return nil }
                return true
            }
            let row = try result.get()
            // A commit of the same row would make the volume's running job stale.
            if (try? environment.withState { _, map, _ in map.catalog[id] }) == row {
                return row.replication
            }
            guard let error = await environment.propose([(id, .put(row))])[0] else {
                return row.replication
            }
            if error.kind == .refused { throw Obstacle(.refused, error.description) }
            guard error.kind == .stale else { throw Executor.lostLeadership }
        }
        throw Obstacle(.busy, "volume \(id) keeps changing: try again")
    }

    private func plan(_ scheduler: Scheduler, _ map: some ClusterMap) -> Result<VolumeRow, Obstacle>
    {
        Result { () throws(Obstacle) in
            guard id <= map.acceptedVolumeID, let set = ReplicaSet(id, in: map), set.isLive else {
                throw Obstacle(.notFound, "volume \(id) is not in the catalog")
            }
            guard !set.isProvisional else { throw Obstacle(.busy, "volume \(id) is being adopted") }
            var row = set.row
            try ToolRules(set: set).configure(&row, as: setting)
            if row != set.row, let job = scheduler.running[id] ?? scheduler.controlling[id] {
                throw Obstacle(
                    .busy, "volume \(id) has a running \(job.kind.rawValue) job: see `weed jobs`")
            }
            return row
        }
    }
}
