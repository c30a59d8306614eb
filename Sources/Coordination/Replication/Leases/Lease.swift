import Locks
import ReplicaControl

/// The time until which no change can be acknowledged without a replica.
///
/// A replica that is cut off does not hear of its exclusion. So it answers reads only if other
/// members or the leader have just confirmed it; see `docs/internals/replication.md`.
final class Lease: Sendable {
    /// Asks for a confirmation, and calls its argument once with the result.
    typealias Renewal = @Sendable (@escaping @Sendable (Bool) -> Void) -> Void

    /// How long a read by id tries to get a lease, which outlasts an election.
    static let patience = Duration.seconds(8)
    /// The time left at which a renewal is due; dividing a duration costs too much for each read.
    private static let renewalTime = LeaseRequest.leaseTime / 2

    private struct Waiter {
        let arrival: Duration
        let completion: @Sendable (Bool) -> Void
    }

    private struct State {
        var end = Duration.zero
        var isRenewing = false
        var waiters: [Waiter] = []
        /// When the first and the last of the renewals began that have failed in a row.
        var failures: ClosedRange<Duration>?
    }

    private let state = Mutex(State())

    /// Returns whether the lease covers a request that arrives at `now`, and has no renewal due.
    func isFresh(at now: Duration) -> Bool {
        state.withLock { now < $0.end - Self.renewalTime }
    }

    /// Takes a confirmation that is valid until `end`, and returns the end of the lease.
    @discardableResult
    func extend(to end: Duration) -> Duration {
        state.withLock { state in
            state.end = max(state.end, end)
            return state.end
        }
    }

    /// Returns until when a read by id that arrives at `now` keeps trying.
    ///
    /// The time counts from the start of an outage, so that a server which stays cut off refuses promptly.
    func deadline(at now: Duration) -> Duration {
        let since = state.withLock { state -> Duration? in
            guard let failures = state.failures, failures.lowerBound >= state.end,
                now < failures.upperBound + Self.patience
            else { return nil }
            return failures.lowerBound
        }
        return (since ?? now) + Self.patience
    }

    /// Tells `completion` whether the lease covers a request that arrives now, if need be after a renewal.
    func cover(
        _ environment: any ReplicaEnvironment, renewal: @escaping Renewal,
        _ completion: @escaping @Sendable (Bool) -> Void
    ) {
        let now = environment.now
        let (verdict, wasRenewing) = state.withLock { state -> (Bool?, Bool) in
            if now < state.end { return (true, true) }
            guard state.waiters.count < Replica.waiterLimit else { return (false, true) }
            state.waiters.append(Waiter(arrival: now, completion: completion))
            return (nil, exchange(&state.isRenewing, with: true))
        }
        if !wasRenewing { renew(environment, renewal) }
        verdict.map(completion)
    }

    private func renew(_ environment: any ReplicaEnvironment, _ renewal: @escaping Renewal) {
        // The confirmer's promise begins at an unknown time before its answer arrives, so only the
        // request can start the lease. A late answer still covers the requests of that time.
        let start = environment.now
        let end = start + LeaseRequest.leaseTime
        renewal { [self] isConfirmed in
            let (answered, hasLater) = state.withLock { state in
                assert(state.isRenewing, "renewals do not overlap")
                if isConfirmed {
                    state.end = max(state.end, end)
                } else if let known = state.failures, known.lowerBound >= state.end,
                    start < known.upperBound + Self.patience
                {
                    state.failures = known.lowerBound...max(start, known.upperBound)
                } else {
                    state.failures = start...start
                }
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
