import Locks

/// A thread-safe latency histogram, for events that are rare enough to share one lock.
public final class SharedDurations: Sendable {
    private let state = Mutex(Durations())

    /// Creates an empty histogram.
    public init() {}

    /// A snapshot of the histogram.
    public var value: Durations { state.withLock { $0 } }

    /// Records one sample.
    public func add(nanoseconds time: UInt64) { state.withLock { $0.add(nanoseconds: time) } }

    /// Records the time elapsed since `start`.
    public func add(since start: ContinuousClock.Instant) {
        add(nanoseconds: Durations.nanoseconds(since: start))
    }

    /// Runs `work` and records its duration, even if it throws.
    public func measure<R, Failure>(_ work: () throws(Failure) -> R) throws(Failure) -> R {
        let start = ContinuousClock.now
        defer { add(since: start) }
        return try work()
    }
}
