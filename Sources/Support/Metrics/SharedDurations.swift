import Locks

/// A thread-safe latency histogram, for events that are rare enough to share one lock.
package final class SharedDurations: Sendable {
    private let state = Mutex(Durations())

    /// Creates an empty histogram.
    package init() {}

    /// A snapshot of the histogram.
    package var value: Durations { state.withLock { $0 } }

    /// Records one sample.
    package func add(nanoseconds time: UInt64) { state.withLock { $0.add(nanoseconds: time) } }

    /// Records the time elapsed since `start`.
    package func add(since start: ContinuousClock.Instant) {
        add(nanoseconds: Durations.nanoseconds(since: start))
    }

    /// Runs `work` and records its duration, even if it throws.
    package func measure<R, Failure>(_ work: () throws(Failure) -> R) throws(Failure) -> R {
        let start = ContinuousClock.now
        defer { add(since: start) }
        return try work()
    }
}
