import Allocation
package import Model
import ReplicaControl

/// Decides which jobs run and when.
///
/// It enforces concurrency limits and back-off, and holds back some jobs while an external tool has
/// the cluster's admin lock. It is a state machine without a clock, mutex or I/O, driven by
/// ``Executor``.
///
/// A volume runs at most one regular job, such as a move, and one *control job* at a time. Control
/// jobs keep the volume available: for example, a member that restarts during a long copy is
/// reactivated without waiting for that copy.
///
/// A volume is checked for needed jobs when it is marked dirty: by a change, by a timer, by the
/// sweep (one fast pass over the catalog per term) or by the patrol (a slow, endless pass).
package struct Scheduler: Sendable {
    /// The maximum number of queued requests, which are jobs that a caller asked for.
    package static let waitingLimit = 10_000
    /// The further places in the queue that only creations may take, because uploads wait for them.
    private static let creationReserve = 1024
    /// The maximum number of ended jobs kept for listings.
    package static let endedLimit = 1000
    /// The maximum number of rows or timers examined in one batch.
    static let pageLimit = 512
    /// The maximum number of blocked requests examined in one batch.
    private static let blockedLimit = 256
    /// The maximum number of volumes checked per call of `next`, because assigns wait during the
    /// call.
    static let checkLimit = 64
    /// The number of volumes that the patrol marks dirty each second, and also the sweep's batch
    /// size.
    static let patrolLimit = 256
    private static let sweepPause = Duration.milliseconds(10)
    /// The pause per checked volume while heartbeats are backlogged.
    static let backlogPause = Duration.microseconds(500)
    private static let busyServers = Obstacle.queue("its servers are busy with other volumes")

    /// The progress of the one fast pass over the catalog with which a term begins.
    private enum Sweep {
        case pending
        case running(next: VolumeID, due: Duration)
        case done

        /// The first volume that has not been marked yet, if there is one.
        var next: VolumeID? {
            switch self {
            case .pending: 0
            case .running(let next, _): next
            case .done: nil
            }
        }

        var due: Duration? { if case .running(_, let due) = self { due } else { nil } }
    }

    package let settings: SchedulerSettings
    package internal(set) var balance = Balance()
    package private(set) var earlyMoves = EarlyMoves()
    /// The running jobs, excluding control jobs.
    package private(set) var running: [VolumeID: Job] = [:]
    /// The queued requests, oldest first.
    package private(set) var waiting: [Job] = []
    /// The recently ended jobs, oldest first.
    package private(set) var ended: [Job] = []
    package internal(set) var states = VolumeTable<VolumeSchedulingState>()

    private(set) var claims = RoomClaims()
    let shortages = UndoShortages()
    var arrivals = ArrivalTable()
    var leases = LeasePromises()

    /// Returns whether a mirror or a restore is still writing a volume.
    package func isArriving(_ id: VolumeID, _ conditions: Conditions) -> Bool {
        arrivals[id]?.isHeld(at: conditions.now) ?? false
    }

    package private(set) var findings = VolumeFindings()
    /// The volumes whose jobs began without a fault, and have not failed since; see ``PlannedWork``.
    ///
    /// Each has the most members with which one of those jobs began.
    var plannedWork: [VolumeID: Int] = [:]
    /// Whether missing shards can only have been on a replaced disk; see ``DiskReplacements``.
    package internal(set) var areMissingShardsLost = false {
        didSet { if areMissingShardsLost, !oldValue { markDirty(findings.shardRepairs.sorted()) } }
    }
    private(set) var controlling: [VolumeID: Job] = [:]

    /// Returns the volumes whose changes wait for a reconfiguration, and for how long it has run.
    package func reconfigurations(_ conditions: Conditions) -> [(volume: VolumeID, age: Duration)] {
        controlling.values.filter { $0.kind == .reconfigure }
            .map { ($0.volume, conditions.now - ($0.begunAt ?? conditions.now)) }
    }

    /// The jobs that a caller awaits, by id: `nil` until the job ends.
    ///
    /// The caller removes its entry.
    var awaited: [Int: Job?] = [:]
    private var dirty = VolumeQueue()
    /// The volumes whose next job is waiting for a free slot or the admin lock.
    private var backlog = VolumeQueue()
    /// The part of the backlog that is retried first; see ``Job/isUrgent``.
    private var urgentBacklog = VolumeQueue()
    /// The volumes whose job ``Job/followsRule``, and is retried after the backlog.
    private var ruleBacklog = VolumeQueue()
    private(set) var slots: JobSlots
    /// The scheduled rechecks of volumes.
    ///
    /// A timer is ignored if its time no longer equals the volume's
    /// ``VolumeSchedulingState/wakeAt``.
    private var timers = TimerQueue()
    private var sweep = Sweep.pending
    private var nextPatrol = Duration.zero
    private var nextCheck = Duration.zero
    private var patrolCursor: VolumeID = 0
    /// The job id at which the rotating pass over the queued requests goes on.
    private var requestCursor = 0
    /// The job id from which on queued requests have never been examined.
    private var firstNewRequest = 0
    /// Changes whenever a slot may have become free, and every second for all other causes.
    ///
    /// A request that has found its servers busy is not planned again until then.
    private var slotVersion = 0
    private var knownDrains: [DirectoryID] = []
    private var restrictionChanges: [VolumeID] = []
    private var lastID = 0

    package init(_ settings: SchedulerSettings) {
        self.settings = settings
        slots = JobSlots(settings.effort)
    }

    /// Schedules a check of volumes whose row or replicas have changed.
    package mutating func markDirty(_ ids: some Sequence<VolumeID>) {
        for id in ids { dirty.append(id) }
    }

    /// Whether the sweep has not started yet.
    ///
    /// Until the sweep starts, callers need not mark a volume dirty if all its open replicas are
    /// active members (``ReplicaSet/isUndisturbed``). Servers are still reconnecting to the new
    /// leader, so a check would wrongly find the volume under-replicated.
    package var isAwaitingSweep: Bool { if case .pending = sweep { true } else { false } }

    /// The running jobs, then the queued ones, then the ended ones from newest to oldest.
    package var jobs: [Job] { jobs(id: nil, volume: nil, includingEnded: true) }

    /// Like ``jobs``, but copies only the selected ones, since waiting commands ask often.
    package func jobs(id: Int?, volume: VolumeID?, includingEnded: Bool) -> [Job] {
        func selected(_ jobs: [Job]) -> [Job] {
            jobs.indices.filter { index in
                (id == nil || jobs[index].id == id)
                    && (volume == nil || jobs[index].volume == volume)
            }.map { jobs[$0] }
        }
        return selected(Array(running.values)).sorted { $0.id < $1.id } + selected(waiting)
            + selected(includingEnded ? ended : []).reversed()
    }

    /// Whether a volume has a job, or has not been checked since it changed.
    package func isBusy(_ id: VolumeID) -> Bool {
        running[id] != nil || controlling[id] != nil || dirty.contains(id) || backlog.contains(id)
            || urgentBacklog.contains(id) || sweep.next.map { $0 <= id } ?? false
    }

    /// Returns the kind of a volume's running job if that job blocks assigns, and otherwise `nil`.
    ///
    /// An expiry blocks assigns, and so does a vacuum while it is compacting.
    package func restriction(of id: VolumeID) -> Job.Kind? {
        running[id].flatMap { $0.isCompacting || $0.kind.policy.blocksAssigns ? $0.kind : nil }
    }

    /// The volumes whose ``restriction(of:)`` has changed since the last call.
    package mutating func takeRestrictionChanges() -> [VolumeID] {
        defer { restrictionChanges = [] }
        return restrictionChanges
    }

    // MARK: Requests

    /// Queues a request, or throws if the current cluster state rules it out.
    package mutating func submit(
        _ request: JobRequest, for id: VolumeID, _ map: some ClusterMap, _ conditions: Conditions
    ) throws(Obstacle) -> Job {
        let reserve = request.kind == .create ? Scheduler.creationReserve : 0
        guard waiting.count < Scheduler.waitingLimit + reserve else {
            throw Obstacle(
                .overloaded, "\(Scheduler.waitingLimit) jobs are already queued: try again later")
        }
        if case .move = request,
            (waiting + [running[id]].compactMap(\.self)).contains(where: {
                $0.volume == id && $0.kind.isMove && $0.shards.isEmpty
            })
        {
            throw Obstacle(.refused, "volume \(id) is already being moved")
        }
        var job = Job(request.kind, volume: id)
        var isRefused = false
        do throws(Obstacle) {
            job = try planner(map, conditions).plan(request, for: id)
        } catch {
            // Queue a refused request if a job is running, since that job may remove the obstacle.
            isRefused = error.kind == .refused
            guard error.kind == .busy || (isRefused && running[id] != nil) else { throw error }
            job.error = error.description
            job.isQueued = error.isQueue
        }
        if request.kind == .delete, !isRefused { running[id]?.isStopping = true }
        // The running job may have to give way.
        if request.kind == .repair, running[id] != nil { markDirty([id]) }
        lastID += 1
        job.id = lastID
        job.request = request
        job.asked = conditions.wallSeconds
        waiting.append(job)
        return job
    }

    func preview(
        _ request: JobRequest, for id: VolumeID, _ map: some ClusterMap, _ conditions: Conditions
    ) throws(Obstacle) -> Job {
        try planner(map, conditions).plan(request, for: id)
    }

    /// Cancels a job, or throws if its current step cannot be interrupted.
    package mutating func stop(_ id: Int, _ conditions: Conditions) throws(Obstacle) -> Job {
        if let index = waiting.firstIndex(where: { $0.id == id }) {
            return end(waiting.remove(at: index), StepError(.cancelled, "stopped"), conditions)
        }
        guard let job = running.values.first(where: { $0.id == id }) else {
            throw ended.contains { $0.id == id }
                ? Obstacle(.refused, "job \(id) has already ended")
                : Obstacle(.notFound, "there is no job \(id)")
        }
        guard job.isStoppable else {
            throw Obstacle(.busy, "volume \(job.volume) is switching over: try again shortly")
        }
        running[job.volume]?.isStopping = true
        return job
    }

    // MARK: Decisions

    /// Returns the jobs to start now, and the latest time at which to call again.
    package mutating func next(
        _ map: some ClusterMap, _ conditions: Conditions
    ) -> (jobs: [Job], wakeAt: Duration) {
        advanceSweep(map, conditions)
        if nextPatrol <= conditions.now {
            var moves = earlyMoves
            markDirty(moves.survey(planner(map, conditions)))
            earlyMoves = moves
        }
        collectDue(map, conditions.now)
        var started = startRequests(map, conditions)
        var checked = 0
        let limit = conditions.now < nextCheck ? 0 : Scheduler.checkLimit
        while checked < limit, slots.hasRoom(.light), let id = dirty.popFirst() {
            checked += 1
            started += check(id, map, conditions)
        }
        if conditions.hasHeartbeatBacklog, checked > 0 {
            nextCheck = conditions.now + Scheduler.backlogPause * checked
        }
        let planner = planner(map, conditions)
        if let job = balance.next(planner), obstacle(to: job, map, conditions) == nil {
            started.append(start(job, map, conditions))
        }
        let hasNewRequests = waiting.last.map { $0.id >= firstNewRequest } ?? false
        let hasMore = hasNewRequests || (!dirty.isEmpty && slots.hasRoom(.light))
        let times = [timers.earliest, sweep.due, balance.resumeAt].compactMap(\.self)
        return (started, hasMore ? max(conditions.now, nextCheck) : times.reduce(nextPatrol, min))
    }

    private mutating func advanceSweep(_ map: some ClusterMap, _ conditions: Conditions) {
        // A large catalog waits until the servers have reconnected.
        if isAwaitingSweep, conditions.isWarmingUp,
            map.catalog.volumeCount > settings.eagerSweepLimit
        {
            return
        }
        guard let first = sweep.next, (sweep.due ?? .zero) <= conditions.now else { return }
        let due = conditions.now + Scheduler.sweepPause
        sweep = .running(next: first, due: due)
        // Volumes that are already dirty take priority over the sweep.
        guard first == 0 || dirty.count < Scheduler.patrolLimit else { return }
        let rows = map.catalog.rows(from: first, limit: Scheduler.patrolLimit)
        markDirty(rows.map(\.id))
        let isLast = rows.count < Scheduler.patrolLimit
        sweep = isLast ? .done : .running(next: rows[rows.count - 1].id, due: due)
    }

    /// Marks volumes dirty for expired timers, new drains and the patrol's next batch.
    private mutating func collectDue(_ map: some ClusterMap, _ now: Duration) {
        for _ in 0..<Scheduler.pageLimit {
            guard let (at, id) = timers.popDue(now: now) else { break }
            if states[id]?.wakeAt == at { dirty.append(id) }
        }
        if map.drains != knownDrains {
            knownDrains = map.drains
            for id in running.keys {
                running[id]?.knownDrains.removeAll { !map.drains.contains($0) }
            }
            for server in map.connectedServers {
                let isAffected =
                    map.isDrained(server)
                    || server.directories.contains {
                        knownDrains.contains(DrainKey.directory($0.name))
                    }
                if isAffected {
                    markDirty(map.volumes(on: server.key) + map.shardVolumes(on: server.key))
                }
            }
        }
        guard nextPatrol <= now else { return }
        nextPatrol = now + .seconds(1)
        slotVersion += 1
        slots.resize(to: map)
        claims.removeExpired(now: now)
        if !arrivals.isEmpty {
            // A copy may be waiting for these volumes' steps, which the patrol would find too late.
            let areStepsRunning = !runningSteps.isEmpty
            let arrived = arrivals.expire(now: now, areStepsRunning: areStepsRunning)
            markDirty(arrived)
        }
        let rows = map.catalog.rows(from: patrolCursor, limit: Scheduler.patrolLimit)
        patrolCursor = rows.count < Scheduler.patrolLimit ? 0 : rows[rows.count - 1].id
        // The backlog comes first, or the patrol would hand out free slots in the order of ids.
        retryBacklog()
        markDirty(rows.map(\.id))
    }

    private mutating func retryBacklog() {
        for _ in 0..<64 { if let id = urgentBacklog.popFirst() { dirty.append(id) } }
        for _ in 0..<64 { if let id = backlog.popFirst() { dirty.append(id) } }
        for _ in 0..<64 { if let id = ruleBacklog.popFirst() { dirty.append(id) } }
    }

    /// Starts the queued requests that nothing blocks.
    ///
    /// So that a call stays short, it examines three batches of a long queue: the oldest requests,
    /// which have the first claim to a free slot, a batch that rotates through the others, and the
    /// new ones.
    private mutating func startRequests(_ map: some ClusterMap, _ conditions: Conditions) -> [Job] {
        var started: [Job] = []
        var next = startRequests(from: 0, &started, map, conditions)
        next = startRequests(from: max(next, requestCursor), &started, map, conditions)
        requestCursor = next > lastID ? 0 : next
        firstNewRequest = startRequests(from: max(next, firstNewRequest), &started, map, conditions)
        return started
    }

    /// Examines one batch of requests from the job id `first` on, and returns the id of the next.
    private mutating func startRequests(
        from first: Int, _ started: inout [Job], _ map: some ClusterMap, _ conditions: Conditions
    ) -> Int {
        var index = waiting.indices.first { waiting[$0].id >= first } ?? waiting.count
        var passed = 0
        while index < waiting.count, passed < Scheduler.blockedLimit {
            guard waiting[index].busyAt != slotVersion else {
                index += 1
                passed += 1
                continue
            }
            let queued = waiting[index]
            guard let request = queued.request else { break }
            do throws(Obstacle) {
                if running[queued.volume] != nil {
                    throw Obstacle.queue("another job of the volume is running")
                }
                var job = try planner(map, conditions).plan(request, for: queued.volume)
                job.id = queued.id
                job.request = request
                job.asked = queued.asked
                if let obstacle = obstacle(to: job, map, conditions) { throw obstacle }
                waiting.remove(at: index)
                started.append(start(job, map, conditions))
            } catch {
                guard error.kind != .busy else {
                    waiting[index].error = error.description
                    waiting[index].isQueued = error.isQueue
                    if error == Scheduler.busyServers { waiting[index].busyAt = slotVersion }
                    index += 1
                    passed += 1
                    continue
                }
                let kind: StepError.Kind = error.kind == .notFound ? .notFound : .refused
                _ = end(waiting.remove(at: index), StepError(kind, error.description), conditions)
            }
        }
        return index < waiting.count ? waiting[index].id : lastID + 1
    }

    private mutating func check(
        _ id: VolumeID, _ map: some ClusterMap, _ conditions: Conditions
    ) -> [Job] {
        // Skipping is safe, because each job marks its volume dirty when it ends.
        guard controlling[id] == nil, running[id]?.isReconfiguring != true else { return [] }
        findings.remove(id)
        guard id <= map.acceptedVolumeID, let set = ReplicaSet(id, in: map) else {
            plannedWork[id] = nil
            if states[id]?.expiredEncodings.isEmpty != false || map.shards(of: id).isEmpty {
                states[id] = nil
            }
            return []
        }
        var checker = Checker(
            planner: planner(map, conditions), set: set,
            state: states[id] ?? VolumeSchedulingState())
        let job = checker.nextJob()
        var state = checker.state
        let interruptsJob = checker.interruptsJob
        let found = checker.findings
        let isWaiting = checker.isWaitingForOtherJobs
        _ = consume checker
        if interruptsJob { running[id]?.isStopping = true }
        findings.add(found, for: id)
        if job == nil, running[id] == nil, !isWaiting { plannedWork[id] = nil }
        var started: [Job] = []
        if let job {
            if let obstacle = obstacle(to: job, map, conditions) {
                if obstacle.kind != .busy { state.obstacle = obstacle.description }
                if job.isUrgent {
                    urgentBacklog.append(id)
                } else if job.followsRule {
                    ruleBacklog.append(id)
                } else {
                    backlog.append(id)
                }
            } else {
                started = [start(job, map, conditions)]
            }
        }
        if let at = state.wakeAt, at != states[id]?.wakeAt { timers.add(id, at: at) }
        states[id] = state.isEmpty ? nil : state
        return started
    }

    func planner<Map: ClusterMap>(_ map: Map, _ conditions: Conditions) -> Planner<Map> {
        Planner(map: map, conditions: conditions, scheduler: self)
    }

    /// Returns why a planned job cannot start yet, or `nil` if it can.
    private func obstacle(to job: Job, _ map: some ClusterMap, _ conditions: Conditions)
        -> Obstacle?
    {
        if !job.kind.isControl, controlling[job.volume] != nil || running[job.volume] != nil {
            return Obstacle.queue("another job of the volume is running")
        }
        if job.yieldsToTools, let holder = conditions.lockHolder {
            return Obstacle(.busy, "\(holder) holds the admin lock")
        }
        return hasSlots(for: job, map) ? nil : Scheduler.busyServers
    }

    func hasSlots(for job: Job, _ map: some ClusterMap) -> Bool {
        slots.canMeet(slots.demand(of: job, map), inFirstHalf: job.followsRule)
    }

    // MARK: Job lifecycle

    private mutating func start(_ planned: Job, _ map: some ClusterMap, _ conditions: Conditions)
        -> Job
    {
        assert(
            (planned.kind.isControl ? controlling : running)[planned.volume] == nil,
            "a volume runs one job at a time")
        let demand = slots.demand(of: planned, map)
        assert(slots.canMeet(demand), "a job starts within the load limits")
        var job = planned
        if !job.kind.isControl, let set = ReplicaSet(job.volume, in: map) {
            if !job.makesDeletesFinal {
                job.undoCutoff = UndoWindow(set, planner(map, conditions)).cutoff
            }
            if VolumeHealth(set, map, self, conditions).isHealthy {
                plannedWork[job.volume] = max(plannedWork[job.volume] ?? 0, set.members.count)
            }
        }
        if job.id == 0, !job.kind.isControl {
            lastID += 1
            job.id = lastID
            job.asked = conditions.wallSeconds
        }
        job.state = .running
        job.begun = conditions.wallSeconds
        job.begunAt = conditions.now
        job.knownDrains = map.drains
        job.slots = demand.map(\.slot)
        slots.take(job.slots)
        claims.add(job)
        if job.kind.isControl { controlling[job.volume] = job } else { running[job.volume] = job }
        if !job.kind.isControl, restriction(of: job.volume) != nil {
            restrictionChanges.append(job.volume)
        }
        return job
    }

    /// Plans the next part of a running job, and exchanges the job's slot for the one that the part
    /// needs.
    ///
    /// If that slot is taken, this throws a queue obstacle, and the caller tries again. The waiting
    /// job holds no other slot, which rules out a deadlock. It already counts against the limits
    /// for new jobs, so that they cannot starve it.
    mutating func startPart(
        of id: VolumeID, _ map: some ClusterMap, now: Duration,
        _ plan: (Scheduler) throws(Obstacle) -> Job?
    ) throws(Obstacle) -> Job? {
        guard var job = running[id] else { preconditionFailure("volume \(id) has no running job") }
        // The planner avoids busy servers, and must not count this job among their work.
        slots.release(job.slots)
        claims.end(job, now: now)
        job.claims = []
        // On every exit, the job counts again under the load that it has by then.
        defer {
            slots.take(job.slots)
            running[id] = job
        }
        guard let part = try plan(self) else { return nil }
        if (job.load, job.servers) != (part.load, part.servers) { slotVersion += 1 }
        job.load = part.load
        job.servers = part.servers
        let demand = slots.demand(of: part, map)
        job.slots = demand.map(\.slot)
        job.awaitsSlot = isSlotTaken(demand, besides: id)
        if job.awaitsSlot { throw Scheduler.busyServers }
        job.claims = part.claims
        claims.add(job)
        return part
    }

    /// Returns whether the working jobs of other volumes leave no slot for a part.
    private func isSlotTaken(_ demand: JobSlots.Demand, besides id: VolumeID) -> Bool {
        var working = slots
        for job in running.values where job.awaitsSlot && job.volume != id {
            working.release(job.slots)
        }
        return !working.canMeet(demand)
    }

    /// Updates the recorded progress of a running job.
    mutating func update(_ job: Job, _ body: (inout Job) -> Void) {
        guard !job.kind.isControl, var current = running[job.volume] else { return }
        let before = restriction(of: job.volume)
        body(&current)
        running[job.volume] = current
        if restriction(of: job.volume) != before { restrictionChanges.append(job.volume) }
    }

    /// Ends a job that ``next(_:_:)`` started.
    mutating func finish(_ started: Job, _ error: StepError?, _ conditions: Conditions) {
        let id = started.volume
        if !started.kind.isControl, restriction(of: id) != nil { restrictionChanges.append(id) }
        let removed =
            started.kind.isControl
            ? controlling.removeValue(forKey: id) : running.removeValue(forKey: id)
        guard var job = removed else { return }
        job.hasCompacted = job.isCompacting && error == nil
        slots.release(job.slots)
        assert(
            slots.jobCount == running.count + controlling.count,
            "the loads count the running jobs")
        claims.end(job, now: conditions.now)
        // A control job that another step has overtaken is simply repeated.
        if let error, !job.kind.isControl || error.kind != .stale { plannedWork[id] = nil }
        dirty.append(id)
        if job.load != .light { retryBacklog() }
        if !job.kind.isControl { slotVersion += 1 }
        var state = states[id] ?? VolumeSchedulingState()
        state.errors[job.kind] = error?.description
        if error != nil || job.kind.policy.backsOffAfterSuccess {
            state.backOffs[job.kind, default: BackOff()].add(job.kind, now: conditions.now)
        } else {
            state.backOffs[job.kind] = nil
        }
        states[id] = state.isEmpty ? nil : state
        guard !job.kind.isControl else { return }
        if job.kind == .balance, error == nil { balance.noteMoved(id, now: conditions.now) }
        _ = end(job, error, conditions)
    }

    private mutating func end(_ job: Job, _ error: StepError?, _ conditions: Conditions) -> Job {
        var job = job
        job.state = error == nil ? .done : error?.kind == .cancelled ? .stopped : .failed
        job.error = job.state == .failed ? error?.description ?? "" : ""
        job.failure = error?.kind
        job.ended = conditions.wallSeconds
        job.endedAt = conditions.now
        if awaited[job.id] != nil { awaited[job.id] = job }
        let isRoutine = job.kind.policy.isRoutine && !job.hasCompacted
        guard job.state != .done || !isRoutine else { return job }
        if ended.count >= Scheduler.endedLimit { ended.removeFirst() }
        ended.append(job)
        return job
    }
}
