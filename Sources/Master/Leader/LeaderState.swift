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
    /// The start time and total work of each drain, for progress reports.
    var drainProgress: [DirectoryID: DrainProgress] = [:]
    /// Whether volume ids were allocated in this term.
    var hasAllocatedIDs = false
    /// Whether a change of the drains is being committed.
    var isChangingDrains = false
    /// The volumes whose entry in ``LegacyMembership`` may need to follow a change of the catalog.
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

    /// The seconds for which a new leader still waits for servers to reconnect; `nil` afterwards.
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
        // The needle keys reserved at the start of the Raft term are handed out only once. A leader
        // that resumes in the same Raft term reserves new ones.
        if let window = firstKeys, window.term == raftTerm { leader.keys.finishRefill(window.keys) }
        (firstKeys, keyCeiling) = (nil, state.keyCeiling)
        self.leader = leader
        return term
    }

    /// Ends the leader term; the caller cancels its task and fails assigns that await new volumes.
    mutating func endTerm() -> LeaderState? {
        stateVersion += 1
        discarded = topology
        topology.reset(to: MasterState())
        watchers.leaveAll()
        return leader.take()
    }

    /// Exchanges pending changes between scheduler and topology, and notifies subscribed clients.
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
