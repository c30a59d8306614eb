import Model
import Needles
package import ReplicaControl
import Locks

/// A volume server's knowledge of its site's role, which decides whose changes replicas admit, and
/// whether clients may read.
///
/// Servers learn of a new role at different times, so every member asks its own gate.
package final class SiteGate: Sendable {
    /// How often a held request looks whether the hold has ended.
    static let holdInterval = Duration.milliseconds(50)
    /// For how long a heartbeat's response counts, which is three of their usual periods.
    private static let responseLifetime = Duration.seconds(15)

    private struct State {
        var obeyed = SiteState()
        var stored = SiteState()
        /// The replicas that were applying changes when the site was fenced, and may not have
        /// finished.
        var draining: [Replica] = []
        /// Until when a primary holds clients' requests, because the other site may have taken over.
        var heldUntil: Duration?
        /// When the leader has last said that a primary is in doubt, unless it has said otherwise since.
        var doubtedAt: Duration?
        /// Until when a fenced site serves reads, because a switchover is under way.
        var readsUntil: Duration?
    }

    private let state = Mutex(State())
    /// Whether the role serves clients, which their changes can check without taking the lock.
    private let isOpen = Atomic(true)
    /// Whether the role is fenced, which reads can check without taking the lock.
    private let isFenced = Atomic(false)

    /// The newest role that the server has heard of.
    package var obeyed: SiteState { state.withLock { $0.obeyed } }

    /// The newest role that the server would obey after a restart.
    package var stored: SiteState { state.withLock { $0.stored } }

    /// Records that a role has been written to disk.
    package func noteStored(_ site: SiteState) {
        state.withLock { if site.isNewer(than: $0.stored) { $0.stored = site } }
    }

    var admitsClients: Bool { isOpen.load(ordering: .sequentiallyConsistent) }

    /// Whether a client's request has to wait, for at most ``SiteState/longestHold``.
    package var holdsRequests: Bool { !admitsClients && state.withLock { $0.heldUntil != nil } }

    /// Calls `completion`, on any thread, once the gate no longer ``holdsRequests``.
    func afterHold(
        _ environment: any ReplicaEnvironment, _ completion: @escaping @Sendable () -> Void
    ) {
        guard holdsRequests else { return completion() }
        environment.after(Self.holdInterval) { [self] in afterHold(environment, completion) }
    }

    func servesReads(at now: @autoclosure () -> Duration) -> Bool {
        guard isFenced.load(ordering: .acquiring) else { return true }
        return state.withLock { $0.readsUntil }.map { now() < $0 } ?? false
    }

    /// Returns why a client's change, or a copy for `generation`, is refused, or `nil` if it is
    /// admitted.
    ///
    /// The caller must hold its replica's lock while it admits a change, so that a fence either
    /// refuses the change or finds the replica draining.
    package func refusal(generation: UInt64? = nil) -> String? {
        generation == nil && admitsClients ? nil : obeyed.refusal(generation: generation)
    }

    /// Obeys the role from before a restart, which is in doubt until the leader confirms it.
    func resume(_ site: SiteState, _ environment: any ReplicaEnvironment) {
        let end = environment.now + SiteState.longestHold
        update(environment) { state in
            state.obeyed = site
            state.heldUntil = site.role == .primary ? end : nil
        }
    }

    /// Obeys the leader's role unless a newer one is known; calls must not overlap.
    func obey(
        _ site: SiteState, isInDoubt: Bool, _ environment: any ReplicaEnvironment,
        replicas: () -> [Replica]
    ) {
        let isNew = site.isNewer(than: obeyed)
        guard isNew || site == obeyed else { return }
        let now = environment.now
        update(environment) { state in
            state.obeyed = site
            state.readsUntil = isInDoubt ? nil : now + Self.responseLifetime
            let doubts = isInDoubt && site.role == .primary
            let earlier = exchange(&state.doubtedAt, with: doubts ? now : nil)
            if !doubts {
                state.heldUntil = nil
            } else if earlier.map({ now - $0 > Self.responseLifetime }) ?? true {
                // Neither a repeated response nor a hold since the server's start prolongs the wait.
                state.heldUntil = state.heldUntil ?? now + SiteState.longestHold
            }
        }
        guard isNew else { return }
        let draining = site.role == .fenced ? replicas().filter(\.isChanging) : []
        state.withLock { $0.draining = draining }
    }

    /// Changes the state together with the flags that mirror it, and times a hold that begins.
    private func update(_ environment: any ReplicaEnvironment, _ change: (inout State) -> Void) {
        let begun = state.withLock { state -> Duration? in
            let before = state.heldUntil
            change(&state)
            let role = state.obeyed.role
            isOpen.store(
                role.servesClients && state.heldUntil == nil, ordering: .sequentiallyConsistent)
            isFenced.store(role == .fenced, ordering: .releasing)
            return state.heldUntil == before ? nil : state.heldUntil
        }
        guard let begun else { return }
        environment.after(SiteState.longestHold) { [self] in
            update(environment) { if $0.heldUntil == begun { $0.heldUntil = nil } }
        }
    }

    /// Returns the volumes that may still finish a change which was admitted before the fence.
    func drainingVolumes() -> [VolumeID] {
        // The replicas are asked outside the gate's lock, because an admission takes that lock
        // while it holds its replica's.
        let idle = Set(
            state.withLock { $0.draining }.filter { !$0.isChanging }.map(ObjectIdentifier.init))
        return state.withLock { state in
            state.draining.removeAll { idle.contains(ObjectIdentifier($0)) }
            return state.draining.map(\.volume.id)
        }
    }
}

extension Replica {
    fileprivate var isChanging: Bool { state.withLock { $0.admitted > 0 } }
}
