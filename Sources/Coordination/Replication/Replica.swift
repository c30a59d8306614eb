import Model
import Needles
import ReplicaControl
import Locks

/// The replication state of one open volume: which changes it admits, and how many are in flight.
///
/// The state is deliberately kept only in memory. Swapping the disk for an older one reopens the
/// volume and resets the state, so a replica activated since it opened is known to be current. Such
/// a replica is called a *witness*.
final class Replica: Sendable {
    /// The maximum number of requests that wait for one replica to become active.
    static let waiterLimit = 4096
    /// The least time between two attempts of an unwritable replica to be excluded.
    private static let withdrawalInterval = Duration.seconds(5)

    struct State {
        /// Announces the changes of the fields that heartbeats report.
        let signal: ChangeSignal
        var promises: Promises
        /// The term in which each server has last confirmed this replica.
        var leaseTerms: [Grants.Grantor: UInt64] = [:]
        var status: ReplicaStatus {
            didSet {
                assert(
                    status.epoch >= oldValue.epoch || status.openID != oldValue.openID,
                    "an open replica's epoch never falls")
                assert(
                    status.phase != .active || [.active, .fenced].contains(oldValue.phase),
                    "only a fenced replica becomes active")
                if status.phase.isServing { isUncompared = status.phase == .compatibility }
                if oldValue.isWitness, !status.isWitness { promises.revoke(except: []) }
                signal.raise()
            }
        }
        /// Whether the replica comes from compatibility mode, where even a witness may be stale.
        ///
        /// A fence does not end that, because the comparison with the other replicas only follows it.
        var isUncompared = false
        /// Whether the masters keep no catalog, and so manage no epochs; changes are then
        /// replicated as in SeaweedFS.
        var isUnmanaged = false
        var authority: UInt64 = 0
        /// While the replica is active, the epoch with which it stamps changes; `peers` are the
        /// other members.
        var stampEpoch: UInt64 = 0
        var peers: [String] = []
        var standby: Standby? { didSet { signal.raise() } }
        /// The keys of changes that this server coordinated since the replica was activated, and
        /// that may have reached only some members.
        ///
        /// `nil` means that any key may differ. The set stays small, because the first partly
        /// applied change ends the epoch, and only changes already in flight can follow.
        var partialKeys: Set<NeedleKey>? = []
        /// These stay empty unless the replica ``Replica/settlesReads``.
        var unsettled = UnsettledChanges()
        var settlement = Settlement.Progress()
        /// Since when the content has certainly not been rolled back, if the replica is current.
        ///
        /// A witness hands this on to the other members, so it survives moves and rolling restarts.
        var currentSince = Duration.zero
        /// The revision of the data file as last seen, and since when it has been seen.
        var revision: (number: UInt16, since: Duration)?
        var admitted = 0
        /// Whether changes have to wait, because a ``ReplicaMove`` is about to replace the volume.
        var isSwitching = false
        /// The number of calls to ``Replica/drain()``.
        ///
        /// `admittedLate` counts the in-flight changes without an epoch that were admitted after
        /// the last call. ``Replica/drain()`` does not wait for them.
        var drains: UInt64 = 0
        var admittedLate = 0
        /// A member that refused a change that the other members applied.
        ///
        /// Up to the time `until`, each change is sent to this member first. If it refuses again,
        /// no replica has been changed.
        var refusal: (peer: String, until: Duration)?
        /// The time until which ``Replica/withdraw(now:)`` ends no further epoch.
        var nextWithdrawal: Duration?
        var drainWaiters: [@Sendable () -> Void] = []
        /// The requests that wait for a state update, oldest first.
        var waiters: [(id: UInt64, wake: @Sendable () -> Void)] = []
        var lastWaiter: UInt64 = 0
        /// Counts state updates, so that a waiter cannot miss one between reading the state and
        /// waiting.
        var generation: UInt64 = 0

        /// The other members of this replica's epoch, or `nil` if it has none or is no witness.
        var otherMembers: [String]? {
            status.isWitness && !isUnmanaged && !peers.isEmpty ? peers : nil
        }

        /// Admits a change outside any epoch, and notes that other replicas may lack it.
        mutating func admitUnreplicated() {
            admitted += 1
            if !status.hasUnreplicatedChanges { status.hasUnreplicatedChanges = true }
        }

        func isFenced(_ openID: OpenID, in epoch: Epoch) -> Bool {
            status.openID == openID && status.epoch == epoch && status.phase == .fenced
        }
    }

    let volume: Volume
    let openedAt: Duration
    /// The value is `nil` unless the volume has hashed keys.
    let follower: ChangeFollower?
    /// Whether reads wait for changes that may still be undone; see ``SettledRead``.
    let settlesReads: Bool
    let state: Mutex<State>
    let lease = Lease()
    /// Whether other members could go on without this one, while it takes itself for current.
    let readsNeedLease = Atomic(false)
    /// The wall-clock time at which all members were last known to accept changes.
    let confirmedAt = Atomic<UInt64>(0)

    init(
        _ volume: Volume, openID: OpenID, masters: ReplicaHost.Masters, now: Duration,
        promises: Promises.Shared
    ) {
        self.volume = volume
        openedAt = now
        follower = volume.kind.hasHashedKeys ? ChangeFollower() : nil
        settlesReads = volume.kind.holdsNames
        var state = State(
            signal: volume.changeSignal,
            promises: Promises(of: volume, openedAt: now, sharing: promises),
            status: ReplicaStatus(openID: openID))
        state.status.phase = Replica.isAlone(volume) ? .single : .inactive
        state.currentSince = now
        state.isUnmanaged = masters == .withoutCatalog
        if case .catalog(let authority) = masters { state.authority = authority }
        self.state = Mutex(state)
    }

    /// Returns whether a volume accepts changes without the leader activating it: it has a single
    /// replica, and is not sealed by a `.held` file.
    static func isAlone(_ volume: Volume) -> Bool {
        volume.hold != .sealed && volume.replication.copies == 1
    }

    /// Returns how long the content has certainly not been rolled back.
    func currentTime(at now: Duration) -> Duration {
        volume.isIncomplete
            ? .zero : state.withLock { $0.status.isCurrent ? now - $0.currentSince : .zero }
    }

    /// Returns how long the data file has certainly not been rewritten, which drops its tombstones.
    ///
    /// A rewrite counts from the first call after it, so status reports call this too.
    @discardableResult
    func timeWithoutRewrite(at now: Duration) -> Duration {
        let number = volume.info.compactRevision
        guard number > 0 else { return PeerReadReply.forever }
        return state.withLock { state in
            if let seen = state.revision, seen.number == number { return now - seen.since }
            state.revision = (number, now)
            return .zero
        }
    }

    /// Updates the state and, unless `body` throws, wakes all waiters.
    func update<R: Sendable>(_ body: (inout State) throws(StepError) -> R) throws(StepError) -> R {
        var woken: [@Sendable () -> Void] = []
        let result: Result<R, StepError> = state.withLock { state in
            let result = Result { () throws(StepError) in try body(&state) }
            if case .success = result {
                state.generation += 1
                woken = state.waiters.map(\.wake)
                state.waiters = []
            }
            return result
        }
        for wake in woken { wake() }
        return try result.get()
    }

    /// A form of ``update(_:)`` for a `body` that neither throws nor returns a value.
    func change(_ body: (inout State) -> Void) { try? update { body(&$0) } }

    /// Notes that an admitted change has finished, and resumes ``drain()`` if it was waiting only
    /// for this change.
    ///
    /// `drains` is set for a change that another server sent without an epoch. It is the value of
    /// `State.drains` when the change was admitted.
    func leave(after drains: UInt64? = nil) {
        let drained = state.withLock { state -> [@Sendable () -> Void] in
            state.admitted -= 1
            if drains == state.drains { state.admittedLate -= 1 }
            precondition(state.admitted >= 0, "an admission was ended twice")
            assert(
                (0...state.admitted).contains(state.admittedLate), "late changes are admitted ones")
            guard state.admitted == state.admittedLate, !state.drainWaiters.isEmpty else {
                return []
            }
            defer { state.drainWaiters = [] }
            return state.drainWaiters
        }
        for resume in drained { resume() }
    }

    /// Waits until the changes admitted before this call have finished, as a fence requires.
    ///
    /// A fenced replica still admits changes that other servers send without an epoch. This call
    /// does not wait for new ones, because they might never stop arriving. The leader learns of
    /// them from ``ReplicaStatus/hasUnreplicatedChanges``.
    func drain() async {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            let isIdle = state.withLock { state in
                state.drains += 1
                state.admittedLate = 0
                if state.admitted > 0 { state.drainWaiters.append { continuation.resume() } }
                return state.admitted == 0
            }
            if isIdle { continuation.resume() }
        }
    }

    /// Calls `wake` once: when the state has changed since `generation`, or at `deadline`.
    ///
    /// Returns `false` without calling `wake` if the deadline has passed or there are too many
    /// waiters.
    func wait(
        since generation: UInt64, until deadline: Duration, _ environment: any ReplicaEnvironment,
        _ wake: @escaping @Sendable () -> Void
    ) -> Bool {
        let left = deadline - environment.now
        guard left > .zero else { return false }
        let (id, isFull) = state.withLock { state -> (UInt64?, Bool) in
            guard state.generation == generation else { return (nil, false) }
            guard state.waiters.count < Replica.waiterLimit else { return (nil, true) }
            state.lastWaiter += 1
            state.waiters.append((state.lastWaiter, wake))
            return (state.lastWaiter, false)
        }
        guard let id else {
            if !isFull { environment.after(.zero, wake) }
            return !isFull
        }
        // The timer does not capture `wake`, which may retain a large request body.
        environment.after(left) { [self] in
            let waiter = state.withLock { state in
                state.waiters.firstIndex { $0.id == id }.map { state.waiters.remove(at: $0).wake }
            }
            waiter?()
        }
        return true
    }

    /// Stops accepting changes, so that the leader reconciles the members.
    ///
    /// Returns `false` if the replica is not active in `stampEpoch`.
    func suspend(_ stampEpoch: UInt64) -> Bool {
        state.withLock { state in
            guard state.status.phase == .active, state.stampEpoch == stampEpoch else {
                return false
            }
            state.status.phase = .suspended
            return true
        }
    }

    /// Ends the epoch if this replica cannot write and two others could go on without it.
    ///
    /// - Returns: The servers that may take a change in its place. There are none if the leader has
    ///   just kept the replica as a member, so that the change is refused at once.
    func withdraw(now: Duration) -> [String] {
        guard volume.isReadOnly, !volume.isMarkedReadOnly else { return [] }
        let isIncomplete = volume.isIncomplete
        return state.withLock { state in
            if let standby = state.standby, !standby.isMember { return standby.witnesses }
            guard !isIncomplete, let others = state.otherMembers, others.count > 1 else {
                return []
            }
            guard state.status.phase == .active else { return others }
            guard (state.nextWithdrawal ?? now) <= now else { return [] }
            state.nextWithdrawal = now + Replica.withdrawalInterval
            state.status.phase = .suspended
            return others
        }
    }

    /// Resets the replica after the masters' catalog was enabled, disabled or replaced, so that
    /// earlier directives no longer apply.
    func follow(_ masters: ReplicaHost.Masters, openID: OpenID) {
        let isAlone = Replica.isAlone(volume)
        let isSealed = volume.hold == .sealed
        change { state in
            let wasUnmanaged = state.isUnmanaged
            state.isUnmanaged = masters == .withoutCatalog
            if case .catalog(let authority) = masters { state.authority = authority }
            var reopened = state.status
            reopened.openID = openID
            reopened.epoch = 0
            state.status = reopened
            state.standby = nil
            if wasUnmanaged || state.isUnmanaged {
                // Keep accepting changes while the new masters take over the volume.
                state.status.phase = isAlone ? .single : isSealed ? .inactive : .compatibility
                state.status.isWitness = false
                state.status.configured = nil
                readsNeedLease.store(false, ordering: .sequentiallyConsistent)
            } else if !state.status.phase.isServing {
                state.status.phase = .inactive
            }
        }
    }
}
