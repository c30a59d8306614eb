import Locks

/// Tracks the peers to which this server cannot replicate, so that heartbeats can report them.
///
/// A check tests that a peer is reachable and accepts this server's writes. A peer is checked when
/// it is new, and when replicating a write or delete to it fails. Checks repeat until one succeeds.
final class PeerMonitor: Sendable {
    static let interval = Duration.seconds(2)
    /// For how long a failing server is still checked after it has ceased to be a peer.
    ///
    /// The leader excludes such a server because of the report, and would take it back without one.
    private static let memory = Duration.seconds(86_400)

    private struct Watch {
        /// The error of the first failed check.
        ///
        /// Later errors do not replace it, because each new text would be another status change for
        /// the leader to process.
        var failure: String?
        /// When the server was last a peer, as far as a check has noticed.
        var peerAt: Duration?
        /// A sequence number that invalidates the timers of earlier checks.
        var round = 0
        var isChecking = false
        /// Whether another check was requested while the current one was running.
        var isOutdated = false
    }

    private let environment: any ReplicaEnvironment
    private let watches = Mutex<[String: Watch]>([:])
    private let isStopped = Atomic(false)

    init(_ environment: any ReplicaEnvironment) { self.environment = environment }

    /// The error of each failing peer, by `host:port`.
    var failures: [String: String] { watches.withLock { $0.compactMapValues(\.failure) } }

    /// Lets each series of checks end with its current one.
    func stop() { isStopped.store(true, ordering: .relaxed) }

    /// Starts checking a peer after a failed change, unless it is already being checked.
    ///
    /// The checks end some time after `isPeer` has ceased to hold.
    func suspect(_ peer: String, while isPeer: @escaping @Sendable () -> Bool) {
        if watches.withLock({ $0[peer] == nil }) { check(peer, while: isPeer) }
    }

    func check(_ peer: String, while isPeer: @escaping @Sendable () -> Bool) {
        let isBusy = watches.withLock { watches in
            var watch = watches[peer] ?? Watch()
            let isBusy = watch.isChecking
            watch.isOutdated = isBusy
            watch.isChecking = true
            watch.round += 1
            watches[peer] = watch
            return isBusy
        }
        guard !isBusy else { return }
        environment.check(peer) { [self] failure in
            finish(peer, failure, while: isPeer)
        }
    }

    private func finish(
        _ peer: String, _ failure: String?, while isPeer: @escaping @Sendable () -> Bool
    ) {
        let now = environment.now
        let isStillPeer = failure != nil && isPeer()
        let (old, new) = watches.withLock { watches in
            let old = watches[peer] ?? Watch()
            let peerAt = isStillPeer ? now : old.peerAt ?? now
            let isOver =
                failure == nil || isStopped.load(ordering: .relaxed) || now - peerAt >= Self.memory
            let kept = old.isOutdated ? old.failure : old.failure ?? failure
            watches[peer] = isOver ? nil : Watch(failure: kept, peerAt: peerAt, round: old.round)
            return (old, watches[peer])
        }
        if old.failure != new?.failure { environment.statusChanged() }
        guard let round = new?.round else { return }
        environment.after(old.isOutdated ? .zero : PeerMonitor.interval) { [self] in
            if watches.withLock({ $0[peer]?.round == round }) { check(peer, while: isPeer) }
        }
    }
}
