import Allocation
package import Model
package import ReplicaControl

extension Scheduler {
    /// The volumes that cannot take the step that their rule asks for, as last checked, by id.
    package var blockedSteps: [(volume: VolumeID, reason: String)] {
        states.keys.compactMap { id in states[id]?.blockedStep.map { (id, $0) } }
    }
}

extension RuleReport.Collection {
    /// The number of due volumes for which a job is planned, in search of an obstacle.
    private static let plannedLimit = 8

    /// Counts the volumes that are due for a step of `rule`, which need not be stored yet.
    package mutating func addDueWork(
        of volumes: [VolumeID], under rule: CollectionRule, _ map: some ClusterMap,
        _ scheduler: Scheduler, _ conditions: Conditions
    ) {
        let planner = scheduler.planner(map, conditions)
        for id in volumes {
            guard let set = ReplicaSet(id, in: map), set.isLive else { continue }
            let lifeCycle = LifeCycle(planner: planner, set: set, rule: rule)
            guard let step = lifeCycle.dueStep, step != .encodeFullVolume else { continue }
            dueVolumes += 1
            dueBytes &+= set.members.map(\.info.size).max() ?? 0
            guard obstacle == nil, dueVolumes <= Self.plannedLimit else { continue }
            obstacle = lifeCycle.obstacle(to: step).map { "volume \(id): \($0)" }
        }
    }
}
