import Allocation
import Cluster
import Model
import Platform
import Raft

/// A period in which this master serves as leader: from its first committed entry in a Raft term
/// until it learns that it lost leadership.
struct LeaderTerm: Sendable, Hashable {
    /// Counts the leader terms of this process.
    let number: UInt64
    let term: Term
}

/// The state that is created for a leader term and discarded at its end.
struct LeaderState {
    let term: LeaderTerm
    let start = ContinuousClock.now
    var scheduler: Scheduler
    var warmUp: WarmUp
    /// The environment for jobs; `nil` until the leader has determined whether the catalog is on.
    var environment: LeaderEnvironment?
    /// Runs the executor and the periodic work.
    var task: Task<Void, Never>?
    var keys = KeyWindows()
    var adminLocks = AdminLocks()
    /// What each drain has moved, for its report.
    var drainProgress: [DirectoryID: DrainProgress] = [:]
    /// Whether volume ids were allocated in this term.
    var hasAllocatedIDs = false
    /// Whether a change of the drains is being committed.
    var isChangingDrains = false
    /// The volumes whose release 0.1 replica set must be checked against their catalog row.
    var pendingLegacyUpdates: Set<VolumeID> = []
}

extension MasterShared {
    /// The scheduler's inputs other than the topology.
    var conditions: Conditions {
        let now = ContinuousClock.now
        var conditions = Conditions(
            now: now - (leader?.start ?? now), wallSeconds: WallClock.seconds)
        conditions.isWarmingUp = leader?.warmUp.secondsLeft(now: now) != nil
        conditions.lockHolder = leader?.adminLocks.clients(now: AdminLocks.now).first
        conditions.stateVersion = stateVersion
        return conditions
    }

    /// Seconds until the warm-up ends; `nil` when there is none.
    var warmUpSecondsLeft: Int? { leader?.warmUp.secondsLeft(now: .now) }

    /// Starts a leader term with an empty topology, which heartbeats then rebuild.
    ///
    /// `isSuccessor` is whether this master replaces SeaweedFS masters, so that unknown servers may
    /// hold volumes.
    mutating func beginTerm(
        _ raftTerm: Term, _ state: MasterState, _ configuration: MasterConfiguration,
        isSuccessor: Bool
    ) -> LeaderTerm {
        lastLeaderTerm += 1
        stateVersion += 1
        let term = LeaderTerm(number: lastLeaderTerm, term: raftTerm)
        let mayHaveVolumes =
            state.maxVolumeID > 0 || isSuccessor || !topology.previousLocations.isEmpty
        topology.reset(to: state)
        let awaited =
            state.maxVolumeID == 0
            ? nil : WarmUp.servers(in: state.catalog, remembered: topology.previousLocations.urls)
        var leader = LeaderState(
            term: term, scheduler: Scheduler(configuration.schedulerSettings),
            warmUp: WarmUp(
                seconds: mayHaveVolumes ? configuration.warmUpSeconds : 0, awaited: awaited,
                now: .now))
        // The initial keys are used once; a leader that resumes in the same Raft term reserves new
        // ones.
        if let window = firstKeys, window.term == raftTerm { leader.keys.finishRefill(window.keys) }
        (firstKeys, keyCeiling) = (nil, state.keyCeiling)
        self.leader = leader
        return term
    }

    /// Ends the leader term; the caller cancels the returned state's task and ends the term's growths.
    mutating func endTerm() -> LeaderState? {
        stateVersion += 1
        discarded = topology
        topology.reset(to: MasterState())
        watchers.leaveAll()
        return leader.take()
    }

    /// Propagates pending changes between the scheduler and the topology, and notifies the
    /// watchers.
    mutating func publish() {
        topology.isWarmingUp = warmUpSecondsLeft != nil
        for id in leader?.scheduler.takeRestrictionChanges() ?? [] {
            topology.restrictions[id] = leader?.scheduler.restriction(of: id)
            topology.refresh(id)
        }
        if !topology.dirty.isEmpty {
            leader?.scheduler.markDirty(topology.dirty)
            topology.dirty = []
            stateVersion += 1
        }
        topology.isAwaitingSweep = leader?.scheduler.isAwaitingSweep ?? false
        let changes = topology.changes.take()
        for change in changes { topology.announcedLocations.take(change) }
        watchers.notify(changes)
    }
}

extension MasterConfiguration {
    var schedulerSettings: SchedulerSettings {
        func interval(_ seconds: Int) -> Duration? { seconds > 0 ? .seconds(seconds) : nil }
        var settings = SchedulerSettings(
            repairDelay: interval(repairAfterSeconds),
            balanceInterval: interval(balanceIntervalSeconds),
            vacuumInterval: interval(vacuumIntervalSeconds))
        settings.garbageThreshold = garbageThreshold
        settings.auditInterval = interval(auditIntervalSeconds)
        return settings
    }
}
