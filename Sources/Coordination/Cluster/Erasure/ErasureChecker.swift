import Allocation
import Model
import ReplicaControl

/// The part of ``Checker`` that keeps shards complete and well placed, and finishes or undoes
/// interrupted encodes, decodes and conversions.
struct ErasureChecker<Map: ClusterMap> {
    typealias State = VolumeSchedulingState

    let planner: Planner<Map>
    let set: ReplicaSet

    private var now: Duration { planner.conditions.now }
    private var shards: ShardPlanner<Map> { ShardPlanner(planner: planner, set: self.set) }
    private var encodings: EncodingPlanner<Map> { EncodingPlanner(planner: planner, set: self.set) }

    /// Returns the job that `plan` makes, unless its kind is backing off; notes any obstacle.
    private func attempt(_ state: inout State, _ plan: () throws -> Job?) -> Job? {
        do {
            return try plan().flatMap { state.mayTry($0.kind, now: now) ? $0 : nil }
        } catch {
            if let obstacle = error as? Obstacle { state.add(obstacle, now: now) }
            return nil
        }
    }

    /// Returns a job for the damaged shards, and for those that are missing for the repair delay.
    func rebuild(_ state: inout State) -> Job? {
        let incomplete = set.shardSets.filter { !$0.isComplete }
        let hasMissing = incomplete.contains { !$0.missing.isEmpty }
        state.shardsMissingSince = hasMissing ? state.shardsMissingSince ?? now : nil
        if incomplete.isEmpty { state.isBeyondRepair = false }
        var isOverdue = false
        if let since = state.shardsMissingSince, var delay = planner.scheduler.settings.repairDelay
        {
            if planner.scheduler.areMissingShardsLost {
                delay = min(delay, DiskReplacements.shardDelay)
            }
            let earliest = planner.conditions.isWarmingUp ? now + .seconds(1) : now
            isOverdue = state.hasReached(max(since + delay, earliest), now: now)
        }
        for base in incomplete.reversed() {
            let due = base.lacking.filter { isOverdue || !base.missing.contains($0) }
            if !due.isEmpty, let job = attempt(&state, { try shards.rebuild(due, of: base) }) {
                return job
            }
        }
        return nil
    }

    /// Returns whether a rebuild or a move is to come that restores the protection of the shards.
    ///
    /// One that is blocked or fails does not count, because other jobs may have to make room for it.
    func awaitsRepair(_ state: State) -> Bool {
        guard set.isLive, state.obstacle.isEmpty,
            state.errors[.rebuild] == nil, state.errors[.placement] == nil
        else { return false }
        return set.shardSets.contains {
            $0.isReadable
                && (!$0.missing.isEmpty || !ShardPlacement($0, set.row.encodings.domain).keepsRule)
        }
    }

    func conversion(_ state: inout State) -> Job? {
        attempt(&state) {
            try ExtractionPlanner(planner: planner, set: set).conversion(force: false)
        }
    }

    /// Returns a job that removes what is obsolete; it also applies to a deleted volume.
    func cleanup(_ state: inout State) -> Job? {
        guard !set.row.encodings.isEmpty else { return nil }
        let hasObsolete = !set.obsoleteShards(state).isEmpty
        return attempt(&state) {
            var steps = ExtractionPlanner(planner: planner, set: set).freezingOfLateHolders
            if hasObsolete { steps.append(.erasure(.removeRetired)) }
            return steps.isEmpty ? nil : Job(.cleanup, set, steps)
        }
    }

    /// Returns the next job toward one base for all members, and enough members for that base.
    func progress(_ state: inout State) -> Job? {
        guard
            !set.row.encodings.isEmpty || set.replicas.contains(where: { $0.observed?.base != nil })
        else { return nil }
        return attempt(&state, encodings.removalOfStranded)
            ?? EncodingDriver(planner: planner, set: set).nextJob { state.mayTry($0, now: now) }
    }

    /// Returns the next job toward one well placed copy of each shard.
    func upkeep(_ state: inout State) -> Job? {
        guard !set.row.encodings.isEmpty else { return nil }
        if let job = cleanup(&state) { return job }
        for base in set.shardSets.reversed() {
            if let job = attempt(&state, { shards.removalOfSurplus(base) }) { return job }
            if let job = attempt(&state, { try shards.drain(base) }) { return job }
            if let job = attempt(&state, { try spreading(of: base) }) { return job }
        }
        return nil
    }

    /// Room that other jobs only claim for a while must not count as an obstacle, or encodes would take it.
    private func spreading(of base: ShardSet) throws(Obstacle) -> Job? {
        try planner.waitingForRoom { planner throws(Obstacle) in
            try ShardPlanner(planner: planner, set: set).spreading(of: base)
        }
    }
}
