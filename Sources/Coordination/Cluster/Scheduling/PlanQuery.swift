import Allocation
package import Model
import ReplicaControl

/// The question of a dry run, which the planner of the real job answers.
package enum PlanQuery: Sendable {
    case job(JobRequest)
    /// Whether a drain could take the volume off a server, or off its directory at `path`.
    case drain(ConnectedServer, path: String)
    /// Whether the checker would find servers for every replica of another setting.
    case placement(ReplicaPlacement)

    func plan(
        for id: VolumeID, _ scheduler: Scheduler, _ map: some ClusterMap, _ conditions: Conditions
    )
        throws(Obstacle) -> Job
    {
        let planner = scheduler.planner(map, conditions)
        func replicas() throws(Obstacle) -> ReplicaSet {
            if let set = ReplicaSet(id, in: map), set.isLive { return set }
            throw Obstacle(.notFound, "volume \(id) is not on any connected server")
        }
        switch self {
        case .job(let request): return try scheduler.preview(request, for: id, map, conditions)
        case .drain(let server, let path):
            return try DrainPreview(map, server: server, path: path).plan(
                replicas().id, on: server.key, scheduler, conditions)
        case .placement(let replication):
            let set = try replicas()
            try planner.targets.requirePlaces(for: set, as: replication)
            return Job(.placement, set, [])
        }
    }
}
