import Allocation
import Model
import ReplicaControl

/// Raises the setting of a volume that follows the ``ReplicationPolicy``; repairs then copy it.
struct DefaultCopiesPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    /// Returns the job that raises the setting, if that is due and a server can take a copy.
    func nextJob(_ state: inout VolumeSchedulingState) -> Job? {
        let policy = ReplicationPolicy(planner.map)
        let conditions = planner.conditions
        guard let setting = policy.settingOfExisting, policy.hasOneCopyByDefault(set.row),
            !conditions.isWarmingUp, set.row.stage == .established, set.isWhole, set.isActive,
            !planner.scheduler.isArriving(set.id, conditions), hasTarget(for: setting),
            state.mayTry(.replication, now: conditions.now),
            var job = try? planner.plan(.setReplication(setting), for: set.id)
        else { return nil }
        // The volume takes no changes until it has a second replica, so it waits for the slot that
        // the copy needs while it still has its old setting.
        job.load = .transfer
        job.servers = set.members.map(\.server.key)
        return job
    }

    private func hasTarget(for setting: ReplicaPlacement) -> Bool {
        let targets = planner.afterOtherJobs.targets
        let vacancies = planner.map.connectedServers.filter {
            targets.whyIneligible($0, for: set) == nil
        }
        let places = (set.members.map(\.server) + vacancies).map(\.location)
        return setting.fit(places) >= setting.writeQuorum
    }
}
