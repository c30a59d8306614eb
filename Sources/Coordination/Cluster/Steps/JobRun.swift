import Allocation
import Model
import ReplicaControl

/// Executes the steps of one job.
struct JobRun: Sendable {
    /// The timeouts for ordinary directives and for those that may read a whole volume.
    static let shortTimeout = Duration.seconds(15)
    static let longTimeout = Duration.seconds(24 * 3600)
    /// How long to wait for a heartbeat to confirm a step.
    static let reportTimeout = Duration.seconds(15)
    /// The maximum number of steps, for a job whose goal keeps receding.
    private static let stepLimit = 256

    let job: Job
    let environment: any ClusterEnvironment
    /// The result of ``Step/verify(without:)``, which a later step needs in order to delete
    /// replicas.
    ///
    /// The `removable` replicas may be deleted because the remaining `members` were verified. The
    /// proof becomes invalid if a server reopens one of these members, which changes the member's
    /// `OpenID`.
    var proof: (removable: [DirectoryID], members: [(DirectoryID, OpenID?)])?

    /// The size of each member to be removed, at the time this job compared it with the remaining
    /// members.
    ///
    /// While the size is unchanged, the expensive comparison need not be repeated.
    var comparedSizes: [DirectoryID: UInt64] = [:]

    /// The encoding that this job has written, and those whose shards it has verified.
    var written: Encoding?
    var verifiedEncodings: [EncodingID] = []
    /// The earlier upload that this job continues.
    var resumed: UploadRun.EarlierUpload?
    /// The SeaweedFS shards that this job has frozen.
    var frozen: [ObservedShard] = []
    /// The job's steps, including those that were planned while it ran.
    private var steps: [Step]
    private var position = 0
    private var hasReplanned = false
    private var hasRenewedEpoch = false

    private init(job: Job, environment: any ClusterEnvironment) {
        self.job = job
        self.environment = environment
        steps = job.steps
    }

    var id: VolumeID { job.volume }

    /// Whether the previous step has caught a replica up while the members took further changes.
    var followsCatchUp: Bool {
        if case .catchUp = steps[..<position].last { true } else { false }
    }

    /// Runs a job to completion, and returns its error if it failed.
    static func run(_ job: Job, _ environment: any ClusterEnvironment) async -> StepError? {
        var run = JobRun(job: job, environment: environment)
        let name = job.logName
        if job.load == .transfer { environment.log(.info, "\(name) started") }
        if !job.remark.isEmpty { environment.log(.warning, "\(name): \(job.remark)") }
        do throws(StepError) {
            while run.position < run.steps.count {
                let step = run.steps[run.position]
                try await run.enter(step)
                try await run.performOrReplan(step)
                run.position += 1
            }
            environment.log(job.kind.policy.isQuiet ? .debug : .info, "\(name) done")
            return nil
        } catch {
            environment.logFailure(of: job, error)
            return error
        }
    }

    /// Records that the job has reached a step, first waiting if the step must not run yet.
    ///
    /// A reconfiguration or removal waits for the volume's control job (see `Job.Kind.isControl`)
    /// to end. If the job yields to admin tools, these steps also wait until no tool holds the
    /// admin lock.
    private func enter(_ step: Step) async throws(StepError) {
        guard !job.kind.isControl else { return }
        let isExclusive: Bool
        switch step {
        case .reconfigure, .remove: isExclusive = true
        default: isExclusive = false
        }
        let hasEntered = try await environment.wait(within: JobRun.longTimeout) {
            scheduler, _, conditions in
            let isBlocked =
                scheduler.controlling[id] != nil
                || (job.yieldsToTools && conditions.lockHolder != nil)
            if isExclusive, isBlocked { return Bool?.none }
            scheduler.update(job) {
                $0.steps = steps
                $0.position = position
                $0.stepProgress = StepProgress()
            }
            scheduler.markDirty([id])
            return true
        }
        if Task.isCancelled { throw StepError(.cancelled, "stopped") }
        guard hasEntered != nil else {
            throw StepError(
                .failed,
                "volume \(id): the \(step.name) step timed out waiting for the admin lock or a "
                    + "reconfiguration: unlock the shell, and try again")
        }
    }

    /// Performs a step, and plans an encode once more if its shards could not be written.
    ///
    /// The volume may have grown, or a disk may have filled, since the heartbeats behind the plan.
    private mutating func performOrReplan(_ step: Step) async throws(StepError) {
        do {
            try await perform(step)
        } catch {
            guard case .erasure(.write(_, let ratio, let domain, _)) = step, error.kind == .failed,
                !hasReplanned
            else { throw error }
            environment.log(
                .warning, "volume \(id): choosing servers for its shards again: \(error)")
            let asked = steps.contains(.plan(.protection)) ? domain : nil
            steps[(position + 1)...] = [
                .pause(RoomClaims.reportDelay), .plan(.encoding(ratio, asked)),
            ]
            hasReplanned = true
        }
    }

    /// Returns whether the job's change of the catalog gives up files that the volume has had.
    private func givesUpFiles() throws(StepError) -> Bool {
        switch job.kind.policy.loss {
        case .never: false
        case .ifNoMemberIsConnected: try currentReplicas().members.isEmpty
        case .ifVolumeIsLive: try currentReplicas().isLive
        }
    }

    private mutating func perform(_ step: Step) async throws(StepError) {
        switch step {
        case .record(let change):
            if try givesUpFiles() { try await SiteKeeper.noteLoss(of: id, environment) }
            try await record(change)
        case .create(let servers, let preallocate, let timeout):
            try await create(on: servers, preallocate: preallocate, timeout: timeout)
        case .copy(let server, let diskType): try await copy(to: server, diskType: diskType)
        case .moveToDirectory(let old, let new): try await moveMember(from: old, to: new)
        case .catchUp(let server): try await catchUp(server)
        case .reconfigure(let change): try await Reconfiguration(self, change).run()
        case .notify(let notices): try await notify(notices)
        case .prepare: try await prepare(try currentReplicas().members)
        case .heal: try await heal()
        case .audit: try await audit()
        case .compare(let directory): try await compare(directory)
        case .verify(let directories): try await verify(without: directories)
        case .remove(let directory, let rule): try await remove(directory, rule)
        case .configure(let replication): try await configure(replication)
        case .compact(let threshold): try await compact(threshold)
        case .pause(let duration): try await environment.sleep(duration)
        case .erasure(let step): try await perform(erasure: step)
        case .plan(let goal):
            guard steps.count < JobRun.stepLimit else {
                throw StepError(.stale, "volume \(id) keeps changing: try again")
            }
            steps.insert(contentsOf: try await plan(toward: goal), at: position + 1)
        }
    }

    /// Begins an epoch, once, before a step drops tombstones.
    ///
    /// A snapshot from before those deletes then has an older epoch, and stays out of merges.
    mutating func renewEpochBeforeCompaction() async throws(StepError) {
        guard !hasRenewedEpoch, try currentReplicas().row.mode == .epochs else { return }
        try await reconfigureBeforeStep(MemberChange())
        // Heartbeats show the new data files only later, and a merge must not rely on the old ones.
        try await update { $0.resumption?.dataFiles = [] }
        hasRenewedEpoch = true
    }

    /// Interrupts the current step for a reconfiguration, before and after which all members are active.
    mutating func reconfigureBeforeStep(_ change: MemberChange) async throws(StepError) {
        _ = try await awaitActiveMembers()
        steps.insert(.reconfigure(change), at: position)
        try await enter(steps[position])
        try await Reconfiguration(self, change).run()
        steps.remove(at: position)
        try await enter(steps[position])
        _ = try await awaitActiveMembers()
    }

    // MARK: Shared by all steps

    func currentReplicas() throws(StepError) -> ReplicaSet {
        guard let set = try environment.withState({ _, map, _ in ReplicaSet(id, in: map) }) else {
            throw StepError(.notFound, "volume \(id) is gone")
        }
        return set
    }

    /// Waits until heartbeats show the effect of a step, so that ``Checker`` does not ask for the
    /// work again.
    ///
    /// `isShown` tests the volume's reported replicas for that effect.
    ///
    /// - Returns: `false` on timeout.
    @discardableResult
    func awaitReport(
        within limit: Duration = JobRun.reportTimeout, _ isShown: (ReplicaSet) -> Bool
    ) async throws(StepError) -> Bool {
        try await environment.wait(within: limit) { _, map, _ in
            ReplicaSet(id, in: map).map(isShown) ?? true ? true : nil
        } ?? false
    }

    func record(_ change: CatalogChange) async throws(StepError) {
        if let error = await environment.propose([(id, change)])[0] { throw error }
    }

    /// Edits and commits the volume's catalog row, retrying on conflicts; `edit` throws to abort.
    @discardableResult
    func update(
        _ edit: (inout VolumeRow) throws(StepError) -> Void
    ) async throws(StepError) -> VolumeRow {
        for _ in 0..<8 {
            guard let old = try environment.withState({ _, map, _ in map.catalog[id] }) else {
                throw StepError(.notFound, "volume \(id) is not in the catalog")
            }
            var row = old
            try edit(&row)
            guard row != old else { return row }
            do throws(StepError) {
                try await record(.put(row))
                return row
            } catch {
                guard error.kind == .stale else { throw error }
            }
        }
        throw StepError(.stale, "volume \(id) keeps changing: try again")
    }

    /// Sends a directive to a replica, and returns the reply.
    ///
    /// The server rejects the directive if it has reopened the volume since it reported `replica`.
    @discardableResult
    func direct(
        _ replica: ObservedReplica, _ action: Directive.Action, epoch: Epoch = 0,
        timeout: Duration? = nil
    ) async throws(StepError) -> DirectiveReply {
        guard let status = replica.status else {
            throw StepError(.refused, "\(replica.server.url) takes no directives")
        }
        let directive = Directive(volume: id, openID: status.openID, epoch: epoch, action: action)
        let limit = timeout ?? (action.isLong ? JobRun.longTimeout : JobRun.shortTimeout)
        defer { if action.isLong { updateJob { $0.stepProgress.end(on: replica.server.key) } } }
        do throws(StepError) {
            return try await environment.perform(directive, on: replica.server, timeout: limit) {
                report($0, of: replica.info.size, on: replica.server.key)
            }
        } catch {
            throw error.naming(replica.server)
        }
    }

    @discardableResult
    func call(
        _ call: ServerOperation, on server: ConnectedServer,
        progress: @escaping @Sendable (UInt64) -> Void = { _ in }
    ) async throws(StepError) -> CallResult {
        do throws(StepError) {
            return try await environment.call(call, on: server, progress: progress)
        } catch {
            throw error.naming(server)
        }
    }

    func updateJob(_ body: (inout Job) -> Void) {
        try? environment.withState { scheduler, _, _ in scheduler.update(job, body) }
    }

    /// Shows that a server has done `bytes` of `total`, in one of the equal parts of the step.
    func report(
        _ bytes: UInt64, of total: UInt64, on server: ServerKey, part: (Int, of: Int) = (0, of: 1)
    ) {
        let share =
            (Double(part.0) + min(1, Double(bytes) / Double(max(1, total)))) / Double(part.of)
        try? environment.withState { scheduler, _, conditions in
            scheduler.update(job) { $0.stepProgress.record(share, on: server, now: conditions.now) }
        }
    }

    /// Has a fenced replica reconcile itself with others, and logs what that has changed.
    func reconcile(_ replica: ObservedReplica, by plan: Reconciliation, in epoch: Epoch)
        async throws(StepError)
    {
        let reply = try await direct(replica, .reconcile(plan), epoch: epoch)
        guard reply.files > 0 else { return }
        let saved =
            reply.displaced == 0 ? "" : "; \(reply.displaced) replaced records were saved beside it"
        environment.log(
            reply.displaced == 0 ? .info : .warning,
            "volume \(id): reconciled \(reply.files) files on \(replica.server.url)\(saved)")
    }

    func updateState(_ body: (inout VolumeSchedulingState) -> Void) {
        try? environment.withState { scheduler, _, _ in
            body(&scheduler.states[id, default: VolumeSchedulingState()])
        }
    }

    func server(_ key: ServerKey) throws(StepError) -> ConnectedServer {
        guard let server = try environment.withState({ _, map, _ in map.server(key) }) else {
            throw StepError(.unreachable, "a server of the job has disconnected")
        }
        return server
    }
}

extension Job {
    fileprivate var logName: String {
        let route =
            (source.map { " from \($0.url)" } ?? "") + (target.map { " to \($0.url)" } ?? "")
        return "\(kind.rawValue) of volume \(volume)\(route)"
    }
}

extension ClusterEnvironment {
    func logFailure(of job: Job, _ error: StepError) {
        let isExpected = error.kind == .cancelled || (error.kind == .stale && job.kind.isControl)
        log(isExpected ? .debug : .warning, "\(job.logName) failed: \(error)")
    }
}

extension StepError {
    fileprivate func naming(_ server: ConnectedServer) -> StepError {
        kind == .cancelled || description.hasPrefix(server.url)
            ? self : StepError(kind, "\(server.url): \(description)")
    }
}

extension ReplicaSet {
    func require(on server: ServerKey) throws(StepError) -> ObservedReplica {
        guard let replica = replica(on: server) else {
            throw StepError(.unreachable, "a replica of volume \(id) has disconnected")
        }
        return replica
    }
}
