import Allocation
import Cluster
import Model
import Platform
import Raft

/// A period in which this master serves as leader: from its first committed entry in a Raft term
/// until it learns that it lost leadership.
struct LeaderTerm: Sendable, Hashable {
    /// The sequence number of this period within the process; one Raft term can have several
    /// periods.
    let number: UInt64
    let term: Term
}

/// The state that is created for a leader term and discarded at its end.
struct LeaderState {
    let term: LeaderTerm
    let start = ContinuousClock.now
    var scheduler: Scheduler
    var warmUp: WarmUp
    /// The interface through which jobs reach the catalog and the volume servers.
    ///
    /// It is `nil` at the start of a term, because no job may run until the leader knows whether
    /// the catalog is enabled.
    var environment: LeaderEnvironment?
    /// The task that runs the leader's jobs and periodic work.
    var task: Task<Void, Never>?
    var keys = KeyWindows()
    var adminLocks = AdminLocks()
    let site: SiteMemory
    /// The start time and total work of each drain, for progress reports.
    var drainProgress: [DirectoryID: DrainProgress] = [:]
    var evidence = ClientEvidence()
    var buckets = BucketNotes()
    /// Whether the catalog has replaced a lost one in this term; see ``LostMasters``.
    var hasLostCatalog = false
    var gateways = Gateways(since: .now)
    var keyQuestions = OpenQuestions()
    /// Whether a commit of the ``GatewayRoster`` is under way, so that reports queue no further ones.
    var isStoringGateways = false
    /// Whether volume ids were allocated in this term.
    var hasAllocatedIDs = false
    /// Whether a change of the drains or of a ``MasterNote`` is being committed; others must wait.
    var isChangingTable = false
    /// The volumes whose ``LegacyMembership`` entry the leader has yet to check against the
    /// catalog.
    ///
    /// A volume is queued when its row changes. The leader then removes the entry, unless the
    /// volume is still being adopted.
    var pendingLegacyUpdates: Set<VolumeID> = []
}

extension MasterShared {
    /// The scheduler's inputs other than the topology.
    var conditions: Conditions {
        let now = ContinuousClock.now
        var conditions = Conditions(
            now: now - (leader?.start ?? now), wallSeconds: WallClock.seconds)
        let trust = clock.state
        conditions.untrustedSeconds = UInt64(trust.lag)
        conditions.corrections = trust.time.corrections
        conditions.isWarmingUp = leader?.warmUp.secondsLeft(now: now) != nil
        let time = AdminLocks.now
        conditions.lockHolder = leader?.adminLocks.status(ToolPauses.shellLock, now: time)?.client
        conditions.periodicVacuum = toolPauses.periodicVacuum(now: time)
        conditions.stateVersion = stateVersion
        return conditions
    }

    /// The seconds left in the warm-up, during which a new leader waits for servers to reconnect.
    ///
    /// The value is `nil` outside the warm-up.
    var warmUpSecondsLeft: Int? { leader?.warmUp.secondsLeft(now: .now) }

    /// See ``WarmUp/uploadDelay(now:)``.
    var uploadDelay: Duration? { leader?.warmUp.uploadDelay(now: .now) }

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
        topology.reset(to: state, at: .now)
        topology.allowsFewerReplicas = !configuration.requiresAllReplicas
        topology.advance(to: WallClock.seconds)
        let awaited =
            state.maxVolumeID == 0
            ? nil : WarmUp.servers(in: state.catalog, remembered: topology.previousLocations.urls)
        var leader = LeaderState(
            term: term, scheduler: Scheduler(configuration.schedulerSettings),
            warmUp: WarmUp(
                seconds: mayHaveVolumes ? configuration.warmUpSeconds : 0, awaited: awaited,
                in: state.catalog, now: .now),
            site: SiteMemory(
                term: .random(in: 1 ... .max), followsOutage: leadership.isOutage(at: .now)))
        // The ids of a lost cluster may be in backups and databases, or on servers that are away.
        if state.maxVolumeID == 0, state.keyCeiling < configuration.firstKeys.lowerBound {
            leader.keys.skip(through: .random(in: configuration.firstKeys))
        }
        // The needle keys reserved at the start of the Raft term are handed out only once. A leader
        // that resumes in the same Raft term reserves new ones.
        if let window = firstKeys, window.term == raftTerm { leader.keys.finishRefill(window.keys) }
        firstKeys = nil
        keyCeiling = state.keyCeiling
        self.leader = leader
        return term
    }

    /// Ends the leader term and returns its state.
    ///
    /// The caller must cancel ``LeaderState/task`` and fail the assigns that are waiting for new
    /// volumes.
    mutating func endTerm() -> LeaderState? {
        stateVersion += 1
        discarded = topology
        topology.reset(to: MasterState(), at: .now)
        watchers.leaveAll()
        return leader.take()
    }

    /// Propagates pending changes to the topology, the scheduler and subscribed clients.
    mutating func publish() {
        topology.isWarmingUp = warmUpSecondsLeft != nil
        if leader?.scheduler.exchangeChanges(with: &topology) == true { stateVersion += 1 }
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
        settings.effort = maintenanceEffort
        settings.vacuumDelay = interval(vacuumDelaySeconds)
        settings.auditInterval = interval(auditIntervalSeconds)
        settings.encodeAfter = interval(encodeAfterSeconds)
        settings.encodeRatio = encodeRatio
        return settings
    }

    var replicationFlags: ReplicationFlags {
        ReplicationFlags(given: defaultReplication, implied: impliedReplication)
    }
}
