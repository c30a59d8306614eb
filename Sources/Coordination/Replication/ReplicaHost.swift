package import Model
package import Needles
package import ReplicaControl
import Locks

/// Runs the replication protocol on one volume server: client changes (writes and deletes), the
/// leader's directives, and reads between replicas.
///
/// The protocol is described in `docs/internals/replication.md`.
package final class ReplicaHost: Sendable {
    /// Whether the cluster's masters keep a catalog of replicas, and its id (`authority`).
    package enum Masters: Sendable, Hashable {
        /// No master has responded since startup.
        case unknown
        /// There is no catalog.
        ///
        /// This is the case without masters, with masters that run SeaweedFS, and with masters of
        /// release 0.7 that `-holdUpgrade` has kept without one.
        case withoutCatalog
        case catalog(authority: UInt64)
    }

    /// How long a change waits for a new epoch.
    package static let changeTimeout = Duration.seconds(10)
    /// How long reads of a newly opened replica wait for the leader to say where to serve them.
    package static let readTimeout = Duration.seconds(5)

    private struct Table {
        var masters: Masters
        var replicas: [VolumeID: Replica] = [:]
    }

    package let site = SiteGate()
    let environment: any ReplicaEnvironment
    let versions: Mutex<VersionTable>
    /// Serializes this server's client changes per key, so that they do not supersede each other.
    let coordinated = KeyQueues()
    let monitor: PeerMonitor
    /// The number of volume servers that the leader knows, or 4 if there are more.
    let serverCount = Atomic(0)
    let grants = Grants()
    private let promises = Promises.Shared()
    private let masterCount = Atomic(0)
    /// Serializes the version check and disk write of each key.
    private let applying = KeyQueues()
    private let table: Mutex<Table>
    /// The table's replicas again, which requests look up without its lock.
    private let served = Striped<[VolumeID: Replica]>([:])
    private let hasLeftCluster = Atomic(false)
    private let isStopping = Atomic(false)

    /// Creates a host.
    ///
    /// `rememberedVersions` limits how many keys have their latest version kept in memory. It does
    /// not affect correctness.
    package init(
        _ environment: any ReplicaEnvironment, masters: Masters, rememberedVersions: Int = 1 << 16
    ) {
        self.environment = environment
        table = Mutex(Table(masters: masters))
        monitor = PeerMonitor(environment)
        versions = Mutex(VersionTable(limit: rememberedVersions))
    }

    /// The state of the masters according to the last heartbeat response.
    package var masters: Masters { table.withLock { $0.masters } }

    /// Updates ``masters`` from a heartbeat response; calls must not overlap.
    package func follow(_ masters: Masters) {
        let (before, replicas) = table.withLock { table in
            defer { table.masters = masters }
            return (table.masters, table.masters == masters ? [] : Array(table.replicas.values))
        }
        guard before != masters else { return }
        for replica in replicas.sorted(by: { $0.volume.id < $1.volume.id }) {
            if before == .unknown, case .catalog(let authority) = masters {
                // Keep each `OpenID`, which the leader already uses to address its directives.
                replica.change { $0.authority = authority }
            } else {
                replica.follow(masters, openID: newOpenID())
            }
        }
        if before != .unknown { environment.statusChanged() }
    }

    /// The leases that prove a replica current.
    package var leases: Leases { Leases(host: self) }

    /// Where clients' reads are served.
    package var reads: ReadRouter { ReadRouter(host: self) }

    /// Notes from a heartbeat response how many servers could take the place of a member.
    package func follow(serverCount: Int) {
        self.serverCount.store(serverCount, ordering: .relaxed)
    }

    /// Notes how many masters the cluster has, at the start and from each heartbeat response.
    package func follow(masterCount: Int) {
        self.masterCount.store(masterCount, ordering: .relaxed)
    }

    /// Whether the masters outlive any one machine.
    var hasThreeMasters: Bool { masterCount.load(ordering: .relaxed) >= LeaseRequest.leastMasters }

    var hasLeft: Bool { hasLeftCluster.load(ordering: .sequentiallyConsistent) }

    /// Obeys the role in a mirror that the server has stored, which may have ended meanwhile.
    package func resume(_ state: SiteState) { site.resume(state, environment) }

    /// Obeys the leader's role in a mirror, unless a newer one is known; calls must not overlap.
    package func obey(_ state: SiteState, isInDoubt: Bool) {
        site.obey(state, isInDoubt: isInDoubt, environment) {
            table.withLock { Array($0.replicas.values) }
        }
    }

    /// Whether the site's role in a mirror lets this server answer clients' reads.
    package var servesReads: Bool { site.servesReads(at: environment.now) }

    /// Calls `completion`, on any thread, once a primary no longer waits to learn whether it is one.
    package func afterHold(_ completion: @escaping @Sendable () -> Void) {
        site.afterHold(environment, completion)
    }

    /// Returns the status of a volume for a heartbeat, or `nil` if the volume was closed.
    package func status(of volume: Volume) -> ReplicaStatus? { replica(volume).map(status(_:)) }

    /// The volumes that have replication state, in ascending order.
    package var knownVolumes: [VolumeID] { table.withLock { $0.replicas.keys.sorted() } }

    /// The error for each peer to which this server cannot send changes, by `host:port`.
    package var peerFailures: [String: String] { monitor.failures }

    /// Returns whether the server at `url` hosts another member of a local volume.
    func isPeer(_ url: String) -> Bool {
        table.withLock { $0.replicas }.values.contains { replica in
            replica.state.withLock {
                $0.status.isWitness && !$0.isUnmanaged && $0.peers.contains(url)
            }
        }
    }

    /// Records in an unreplicated volume's `.replica` file which data directory holds the volume.
    ///
    /// A replicated volume gets this file when the leader activates it. The call blocks if it has
    /// to write the file.
    package func claim(_ volume: Volume) {
        // A mirror needs fingerprints, and the leader's request for them could wait for a long scan.
        if site.obeyed.role != .none, volume.info.fileCount == 0 {
            try? volume.prepareFingerprints()
        }
        guard masters != .withoutCatalog, (volume.replicaFile?.directory ?? 0) == 0,
            Replica.isAlone(volume)
        else { return }
        try? ReplicaRecorder(volume, environment).claim()
    }

    /// Prepares a replica before the `VolumeConfigure` RPC changes its replication setting; may
    /// block.
    ///
    /// If the setting is lowered to `000` while the volume has several members, this writes the
    /// `.held` marker file, so that the volume reopens sealed. Otherwise this replica would accept
    /// changes without the other members after a restart.
    package func prepare(_ volume: Volume, for replication: ReplicaPlacement?) throws(NeedleError) {
        let isOneOfSeveral = replica(volume)?.state.withLock {
            !$0.isUnmanaged && $0.status.phase != .single && $0.status.phase != .compatibility
        }
        // A `nil` setting restores the one in the data file's superblock, which may be `000`.
        if isOneOfSeveral == true, replication == nil || replication?.copies == 1 {
            try volume.sealAtNextOpen()
        }
    }

    /// Tells the leader that `VolumeConfigure` has changed this replica's replication setting.
    ///
    /// The leader then applies the setting to the whole volume.
    package func configured(_ volume: Volume) {
        let replication = volume.replication
        replica(volume)?.change { state in
            state.status.configured = replication
            if state.status.phase == .single, replication.copies > 1 {
                state.status.phase = .inactive
            }
        }
        environment.statusChanged()
    }

    /// Notes that this server is about to end its heartbeats for good, although it still serves.
    ///
    /// The leader can then exclude its replicas without telling them.
    package func leaveCluster() { hasLeftCluster.store(true, ordering: .sequentiallyConsistent) }

    /// Ends all current and future waits for a replica, because the server is stopping.
    package func stopWaiting() {
        leaveCluster()
        isStopping.store(true, ordering: .sequentiallyConsistent)
        monitor.stop()
        let replicas = table.withLock { Array($0.replicas.values) }
        for replica in replicas.sorted(by: { $0.volume.id < $1.volume.id }) {
            replica.change { _ in }
        }
    }

    /// Arranges for `wake` to be called when the replica's state changes or `deadline` passes.
    ///
    /// Returns `false` without waiting if the server is stopping. Otherwise returns the result of
    /// ``Replica/wait(since:until:_:_:)``.
    func wait(
        for replica: Replica, since generation: UInt64, until deadline: Duration,
        _ wake: @escaping @Sendable () -> Void
    ) -> Bool {
        !isStopping.load(ordering: .sequentiallyConsistent)
            && replica.wait(since: generation, until: deadline, environment, wake)
    }

    // MARK: Changes

    /// Applies a client's change on every member.
    ///
    /// Exactly one of the closures is called, once, on any thread. Normally `completion` receives
    /// the outcome. If the volume is in compatibility mode, `inCompatibilityMode` receives an
    /// ``Admission`` (permission to write) instead. That closure must replicate the change itself,
    /// and then end the admission.
    package func submit(
        _ change: any Change, to volume: Volume,
        inCompatibilityMode: @escaping @Sendable (Admission) -> Void,
        completion: @escaping @Sendable (ChangeOutcome<ChangeReceipt>) -> Void
    ) {
        guard let replica = replica(volume) else {
            return completion(.failure(.notMember(volume.id, members: [])))
        }
        Coordination(self, replica, change, inCompatibilityMode: inCompatibilityMode, completion)
            .attempt()
    }

    /// Asks the leader to go on without a replica that has to refuse a change, if that can help.
    ///
    /// - Returns: The servers that may take the change instead.
    package func withdraw(_ volume: Volume) -> [String] {
        let others = replica(volume)?.withdraw(now: environment.now) ?? []
        if !others.isEmpty { environment.statusChanged() }
        return others
    }

    /// Returns permission to write directly to a volume that has only one replica.
    ///
    /// Returns `nil` if the caller must use `submit` instead.
    package func admitAlone(_ volume: Volume) -> Admission? {
        guard let replica = replica(volume) else { return nil }
        let isAdmitted = replica.state.withLock { state in
            if state.isSwitching || !site.admitsClients { return false }
            guard state.isUnmanaged ? Replica.isAlone(volume) : state.status.phase == .single else {
                return false
            }
            state.admitUnreplicated()
            return true
        }
        return isAdmitted ? Admission(replica: replica) : nil
    }

    /// Returns permission to replay hints, or `nil` unless the volume is in compatibility mode.
    package func admitHints(of volume: Volume) -> Admission? {
        guard let replica = replica(volume) else { return nil }
        let isAdmitted = replica.state.withLock { state in
            if state.isSwitching { return false }
            guard state.isUnmanaged || state.status.phase == .compatibility else { return false }
            state.admitUnreplicated()
            return true
        }
        return isAdmitted ? Admission(replica: replica) : nil
    }

    /// Returns permission to apply a change that another server sent without an epoch.
    ///
    /// The leader is notified, and puts the volume into compatibility mode until its replicas are
    /// found equal.
    ///
    /// With `needsMember`, returns `nil` if the replica is known not to be a member. Pass `false`
    /// when an admin tool copies files into an unlisted replica.
    package func admitWithoutEpoch(_ volume: Volume, needsMember: Bool = true) -> Admission? {
        guard let replica = replica(volume) else { return nil }
        let admitted = replica.state.withLock { state -> (isNew: Bool, drains: UInt64)? in
            guard site.admitsClients, !needsMember || state.standby?.isMember != false else {
                return nil
            }
            let isNew = !state.isUnmanaged && !state.status.hasUnreplicatedChanges
            state.admitUnreplicated()
            // A fence that is already waiting for earlier changes must not wait for this one too.
            state.admittedLate += 1
            return (isNew, state.drains)
        }
        if admitted?.isNew == true { environment.statusChanged() }
        return admitted.map { Admission(replica: replica, drains: $0.drains) }
    }

    /// Applies a change that another member coordinates, if its epoch and version allow it.
    ///
    /// If the local replica is about to be activated in the change's epoch, this waits for the
    /// activation first.
    package func receive(
        _ key: NeedleKey, _ stamp: ChangeStamp, in volume: Volume,
        apply:
            @escaping @Sendable (@escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void)
            ->
            Void,
        _ completion: @escaping @Sendable (ChangeOutcome<ChangeReceipt>) -> Void
    ) {
        guard let replica = replica(volume) else {
            return completion(.failure(.wrongEpoch(volume.id)))
        }
        awaitActivation(of: replica, in: stamp.epoch, until: nil) { [self] in
            guard replica.settlesReads else {
                return self.apply(key, stamp, to: replica, apply, completion)
            }
            let settlement = Settlement(host: self, replica: replica)
            guard key != Settlement.barrierKey else {
                return settlement.answerBarrier(in: stamp.epoch, completion)
            }
            self.apply(
                key, stamp, to: replica,
                { done in
                    settlement.noteReceived(key, in: stamp.epoch)
                    apply(done)
                }, completion)
        }
    }

    /// Calls `then`, first waiting for activation if the replica is still fenced in `stampEpoch`.
    ///
    /// The leader does not activate all members at the same instant, so another member may already
    /// be sending changes. A change also waits for the switch of a move, so that the leader does not
    /// fence a replica that is about to be replaced.
    private func awaitActivation(
        of replica: Replica, in stampEpoch: UInt64, until deadline: Duration?,
        _ then: @escaping @Sendable () -> Void
    ) {
        let generation = replica.state.withLock { state in
            let isFencedForEpoch =
                state.status.phase == .fenced && state.authority &+ state.status.epoch == stampEpoch
            return state.isSwitching || isFencedForEpoch ? state.generation : nil
        }
        guard let generation else { return then() }
        let deadline = deadline ?? environment.now + ReplicaHost.changeTimeout / 2
        let waits = wait(for: replica, since: generation, until: deadline) { [self] in
            awaitActivation(of: replica, in: stampEpoch, until: deadline, then)
        }
        if !waits { then() }
    }

    /// Checks a change's epoch and version, and applies it to the local replica.
    func apply(
        _ key: NeedleKey, _ stamp: ChangeStamp, to replica: Replica,
        _ apply:
            @escaping @Sendable (@escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void)
            ->
            Void,
        _ completion: @escaping @Sendable (ChangeOutcome<ChangeReceipt>) -> Void
    ) {
        let ref = KeyRef(volume: replica.volume.id, key: key)
        let isQueued = applying.enter(ref) { [self] in
            var refusal: String?
            let isAdmitted = replica.state.withLock { state in
                refusal = site.refusal(generation: stamp.generation)
                guard refusal == nil, state.status.phase == .active,
                    state.stampEpoch == stamp.epoch,
                    !state.isUnmanaged, !state.isSwitching
                else { return false }
                state.admitted += 1
                return true
            }
            let finish = { @Sendable (result: ChangeOutcome<ChangeReceipt>) in
                if isAdmitted { replica.leave() }
                self.applying.leave(ref, self.environment)
                completion(result)
            }
            if let refusal {
                return finish(.failure(.local(.readOnly(ref.volume, reason: refusal))))
            }
            guard isAdmitted else { return finish(.failure(.wrongEpoch(ref.volume))) }
            if let newest = versions.withLock({ $0.accept(stamp.version, of: ref) }) {
                return finish(.failure(.superseded(newest)))
            }
            apply { result in
                // The coordinator repeats a change that has met the end of an epoch.
                if case .failure(.readOnly) = result, !self.withdraw(replica.volume).isEmpty {
                    return finish(.failure(.wrongEpoch(ref.volume)))
                }
                finish(result.mapError(ChangeError.local))
            }
        }
        if !isQueued { completion(.failure(.local(.overloaded(ref.volume)))) }
    }

    // MARK: The table

    /// Returns the replication state of a volume, creating it if needed, or `nil` if the volume was
    /// closed.
    func replica(_ volume: Volume) -> Replica? {
        if let known = served.withLock(for: volume.id, { $0[volume.id] }), known.volume === volume {
            return known
        }
        guard environment.volume(volume.id) === volume else { return nil }
        let openID = newOpenID()
        let now = environment.now
        let (replica, replaced) = table.withLock { table -> (Replica, Replica?) in
            let known = table.replicas[volume.id]
            if let known, known.volume === volume { return (known, nil) }
            let replica = Replica(
                volume, openID: openID, masters: table.masters, now: now, promises: promises)
            table.replicas[volume.id] = replica
            served.withLock(for: volume.id) { $0[volume.id] = replica }
            return (replica, known)
        }
        replaced.map(retire)
        // If the volume was closed meanwhile, the next heartbeat has to forget this replica.
        volume.changeSignal.raise()
        return replica
    }

    /// Drops the replication state of a volume that is no longer open.
    package func forgetIfClosed(_ id: VolumeID) {
        guard let known = table.withLock({ $0.replicas[id] }),
            environment.volume(id) !== known.volume
        else { return }
        table.withLock { table in
            guard table.replicas[id] === known else { return }
            table.replicas[id] = nil
            served.withLock(for: id) { $0[id] = nil }
        }
        retire(known)
    }

    /// Deactivates the replica of a closed volume, so that its waiting changes are forwarded.
    private func retire(_ replica: Replica) {
        replica.change { state in
            state.status.phase = .inactive
            state.status.isWitness = false
            state.status.openID = 0
            state.isUnmanaged = false
            state.standby = Standby(isMember: false, witnesses: state.standby?.witnesses ?? [])
        }
    }

    func status(_ replica: Replica) -> ReplicaStatus {
        var status = replica.state.withLock { state in
            var status = state.status
            status.standby = state.standby?.id ?? 0
            return status
        }
        let volume = replica.volume
        status.hasFingerprints = volume.digest != nil
        status.isIncomplete = volume.isIncomplete
        // An operator who sees this may accept the loss, which then leaves no other trace.
        if status.isIncomplete { replica.state.withLock { $0.currentSince = environment.now } }
        replica.timeWithoutRewrite(at: environment.now)
        status.damagedFiles = UInt32(clamping: volume.damagedFileCount)
        status.base = volume.base
        (status.history.firstWrite, status.history.formerSize) = volume.history
        if status.base != nil {
            status.localSize = volume.localSize
            status.objectFault = TierCheck(of: volume)?.fault
        }
        let scrub = volume.scrubStatus
        status.scrubbedAt = scrub.scrubbedAt ?? 0
        status.isScrubOverdue = scrub.isOverdue
        if let file = volume.replicaFile {
            status.wasActive = file.wasActive
            status.storedEpoch = file.epoch
            status.hasUsedEpochs = file.hasUsedEpochs
            status.peers = PeerSummary(file.peers)
            status.goal = ProtectionGoal(stored: file.goal)
            if file.directory != environment.directoryID(of: volume).stableHash {
                status.movedFrom = file.directory
            }
        }
        status.hints = UInt32(clamping: environment.hints(of: volume.id))
        return status
    }

    private func newOpenID() -> OpenID { max(1, environment.random()) }
}
