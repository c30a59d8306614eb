internal import Model
internal import Needles
internal import ReplicaControl
internal import Synchronization

/// The gate in front of one open volume: which changes it takes, and how many are under way.
///
/// Its state is in memory. That is what makes an activated replica a witness: had its disk been swapped, the
/// volume would have been opened again.
final class Replica: Sendable {
    /// Requests that may wait for one replica to become active.
    static let waiterLimit = 4096

    struct State {
        var status: ReplicaStatus
        /// The masters keep no catalog, so the replica takes changes as SeaweedFS would.
        var isUnmanaged = false
        var authority: UInt64 = 0
        /// The ``ChangeStamp/epoch`` and the other members, while it is active.
        var stampEpoch: UInt64 = 0
        var peers: [String] = []
        var standby: Standby?
        /// The keys of changes that it coordinated since its activation, and that may have reached only some
        /// members; `nil` if any key may differ.
        ///
        /// The first one ends the epoch, so they are at most those that were under way then.
        var partialKeys: Set<NeedleKey>? = []
        var admitted = 0
        /// Counts the drains, and the admitted changes without an epoch that came after the last one began.
        var drains: UInt64 = 0
        var admittedLate = 0
        /// A member that refused a change which others made, and until when changes go to it first.
        var refusal: (peer: String, until: Duration)?
        var drainWaiters: [@Sendable () -> Void] = []
        /// Who waits for any change of this state, oldest first.
        var waiters: [(id: UInt64, wake: @Sendable () -> Void)] = []
        var lastWaiter: UInt64 = 0
        /// Counts the changes, so that a waiter misses none between its look and its wait.
        var generation: UInt64 = 0

        /// Counts a change in that no epoch covers.
        mutating func admitUnreplicated() {
            admitted += 1
            status.hasUnreplicatedChanges = true
        }

        func isFenced(_ openID: OpenID, in epoch: Epoch) -> Bool {
            status.openID == openID && status.epoch == epoch && status.phase == .fenced
        }
    }

    let volume: Volume
    let openedAt: Duration
    let state: Mutex<State>
    /// When all members last showed that they take changes, by the wall clock.
    let confirmedAt = Atomic<UInt64>(0)

    init(_ volume: Volume, openID: OpenID, masters: ReplicaHost.Masters, now: Duration) {
        self.volume = volume
        openedAt = now
        var state = State(status: ReplicaStatus(openID: openID))
        state.status.phase = Replica.isAlone(volume) ? .single : .inactive
        state.isUnmanaged = masters == .withoutCatalog
        if case .catalog(let authority) = masters { state.authority = authority }
        self.state = Mutex(state)
    }

    /// Whether a volume may take changes without asking anybody.
    static func isAlone(_ volume: Volume) -> Bool {
        volume.hold != .sealed && volume.replication.copies == 1
    }

    /// Changes the state, and wakes whoever waits for that.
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

    /// The same with a change that cannot be refused.
    func change(_ body: (inout State) -> Void) { try? update { body(&$0) } }

    /// Ends an admission; `drains` is ``Admission/drains``.
    func leave(after drains: UInt64? = nil) {
        let drained = state.withLock { state -> [@Sendable () -> Void] in
            state.admitted -= 1
            if drains == state.drains { state.admittedLate -= 1 }
            precondition(state.admitted >= 0, "an admission was ended twice")
            guard state.admitted == state.admittedLate, !state.drainWaiters.isEmpty else {
                return []
            }
            defer { state.drainWaiters = [] }
            return state.drainWaiters
        }
        for resume in drained { resume() }
    }

    /// Returns when the changes that were admitted before the call are over.
    ///
    /// Changes without an epoch pass a fence, and a steady stream of them must not hold it up. The leader learns of
    /// them from ``ReplicaStatus/hasUnreplicatedChanges``.
    func drain() async {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            let isIdle = state.withLock { state in
                (state.drains, state.admittedLate) = (state.drains + 1, 0)
                if state.admitted > 0 { state.drainWaiters.append { continuation.resume() } }
                return state.admitted == 0
            }
            if isIdle { continuation.resume() }
        }
    }

    /// Calls `wake` once: when the state has changed since `generation`, or at `deadline`.
    ///
    /// Returns `false`, and never calls it, when the deadline has passed or too many wait.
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
        // The timer does not hold `wake`, which may hold a large body.
        environment.after(left) { [self] in
            let waiter = state.withLock { state in
                state.waiters.firstIndex { $0.id == id }.map { state.waiters.remove(at: $0).wake }
            }
            waiter?()
        }
        return true
    }

    /// Stops taking changes because one may have reached only some members; `false` if that epoch is over.
    func suspend(_ stampEpoch: UInt64) -> Bool {
        state.withLock { state in
            guard state.status.phase == .active, state.stampEpoch == stampEpoch else {
                return false
            }
            state.status.phase = .suspended
            return true
        }
    }

    /// Starts over under other masters: no directive of the earlier ones applies any more.
    func follow(_ masters: ReplicaHost.Masters, openID: OpenID) {
        let (isAlone, isSealed) = (Replica.isAlone(volume), volume.hold == .sealed)
        change { state in
            let wasUnmanaged = state.isUnmanaged
            state.isUnmanaged = masters == .withoutCatalog
            if case .catalog(let authority) = masters { state.authority = authority }
            (state.status.openID, state.status.epoch, state.standby) = (openID, 0, nil)
            if wasUnmanaged || state.isUnmanaged {
                // No pause for the adoption: it goes on as it did.
                state.status.phase = isAlone ? .single : isSealed ? .inactive : .compatibility
                (state.status.isWitness, state.status.configured) = (false, nil)
            } else if !state.status.phase.isServing {
                state.status.phase = .inactive
            }
        }
    }
}
