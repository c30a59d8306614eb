package import Metrics
import Locks

/// Sums the requests of one or more servers; unlike ``Traffic``, it is cheap enough to be always on.
public final class RequestMeter: Sendable {
    /// The counts of a period.
    package struct Counts: Sendable {
        package var requests: UInt64 = 0
        /// The responses with a status of 500 or more.
        package var errors: UInt64 = 0
        /// The latency of a sample of the requests.
        package var latency = Durations()
    }

    /// One of this many requests is timed, because reading the clock is the main cost.
    static let sampling: UInt64 = 32

    private let sum = Mutex(Counts())

    package init() {}

    /// The counts since the start, which lag by up to a second.
    package var totals: Counts { sum.withLock { $0 } }

    func add(_ counts: Counts) {
        sum.withLock { sum in
            sum.requests += counts.requests
            sum.errors += counts.errors
            sum.latency.add(counts.latency)
        }
    }
}
