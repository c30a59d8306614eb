internal import Synchronization

/// Finds the other servers to which this one cannot send changes, for heartbeats.
///
/// A server is checked when it becomes a peer and when a change fails there, and then until a check succeeds.
final class PeerMonitor: Sendable {
    static let interval = Duration.seconds(2)

    private struct Watch {
        /// Why the first of the checks has failed; a text that changed would cost the leader a refresh each time.
        var failure: String?
        /// Numbers the checks, so that the timer of an earlier one does nothing.
        var round = 0
        var isChecking = false
        /// The peer has changed since the check under way began.
        var isOutdated = false
    }

    private let environment: any ReplicaEnvironment
    private let watches = Mutex<[String: Watch]>([:])

    init(_ environment: any ReplicaEnvironment) { self.environment = environment }

    /// Why checks fail, by `host:port`.
    var failures: [String: String] { watches.withLock { $0.compactMapValues(\.failure) } }

    /// Begins to check a peer at which a change has failed, unless it is being checked.
    ///
    /// The checks end when `isPeer` no longer holds.
    func suspect(_ peer: String, while isPeer: @escaping @Sendable () -> Bool) {
        if watches.withLock({ $0[peer] == nil }) { check(peer, while: isPeer) }
    }

    /// Checks a peer now.
    func check(_ peer: String, while isPeer: @escaping @Sendable () -> Bool) {
        let isBusy = watches.withLock { watches in
            var watch = watches[peer] ?? Watch()
            let isBusy = watch.isChecking
            (watch.isOutdated, watch.isChecking) = (isBusy, true)
            watch.round += 1
            watches[peer] = watch
            return isBusy
        }
        guard !isBusy else { return }
        environment.check(peer) { [self] failure in
            finish(peer, failure.flatMap { isPeer() ? $0 : nil }, while: isPeer)
        }
    }

    private func finish(
        _ peer: String, _ failure: String?, while isPeer: @escaping @Sendable () -> Bool
    ) {
        let (old, new) = watches.withLock { watches in
            let old = watches[peer] ?? Watch()
            let kept = old.isOutdated ? old.failure : old.failure ?? failure
            watches[peer] = failure == nil ? nil : Watch(failure: kept, round: old.round)
            return (old, watches[peer])
        }
        if old.failure != new?.failure { environment.statusChanged() }
        guard let round = new?.round else { return }
        environment.after(old.isOutdated ? .zero : PeerMonitor.interval) { [self] in
            if watches.withLock({ $0[peer]?.round == round }) { check(peer, while: isPeer) }
        }
    }
}
