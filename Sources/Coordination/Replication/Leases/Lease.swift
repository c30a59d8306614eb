import Locks
import ReplicaControl

/// The time until which no change can be acknowledged without a replica.
///
/// A replica that is cut off does not hear of its exclusion. So it answers for names only if other
/// members or the leader have just confirmed it; see `docs/internals/buckets.md`.
final class Lease: Sendable {
    /// Asks for a confirmation, and calls its argument once with the result.
    typealias Renewal = @Sendable (@escaping @Sendable (Bool) -> Void) -> Void

    private struct Waiter {
        let arrival: Duration
        let completion: @Sendable (Bool) -> Void
    }

    private struct State {
        var end = Duration.zero
        var isRenewing = false
        var waiters: [Waiter] = []
    }

    private let state = Mutex(State())

    /// Returns whether the lease covers a request that arrives at `now`, and has no renewal due.
    func isFresh(at now: Duration) -> Bool {
        state.withLock { now < $0.end - ($0.isRenewing ? .zero : LeaseRequest.leaseTime / 2) }
    }

    /// Tells `completion` whether the lease covers a request that arrives now, and renews it.
    ///
    /// In the second half of a lease, the request goes on while the renewal runs.
    func cover(
        _ environment: any ReplicaEnvironment, renewal: @escaping Renewal,
        _ completion: @escaping @Sendable (Bool) -> Void
    ) {
        let now = environment.now
        let (verdict, wasRenewing) = state.withLock { state -> (Bool?, Bool) in
            defer { state.isRenewing = true }
            if now < state.end { return (true, state.isRenewing) }
            guard state.waiters.count < Replica.waiterLimit else { return (false, true) }
            state.waiters.append(Waiter(arrival: now, completion: completion))
            return (nil, state.isRenewing)
        }
        if !wasRenewing { renew(environment, renewal) }
        verdict.map(completion)
    }

    private func renew(_ environment: any ReplicaEnvironment, _ renewal: @escaping Renewal) {
        // The confirmer's promise begins at an unknown time before its answer arrives, so only the
        // request can start the lease. A late answer still covers the requests of that time.
        let end = environment.now + LeaseRequest.leaseTime
        renewal { [self] isConfirmed in
            let (answered, hasLater) = state.withLock { state in
                assert(state.isRenewing && end >= state.end, "renewals do not overlap")
                if isConfirmed { state.end = end }
                let answered = state.waiters.filter { !isConfirmed || $0.arrival < end }
                state.waiters.removeAll { !isConfirmed || $0.arrival < end }
                state.isRenewing = !state.waiters.isEmpty
                return (answered, state.isRenewing)
            }
            if hasLater { renew(environment, renewal) }
            for waiter in answered { waiter.completion(isConfirmed) }
        }
    }
}
