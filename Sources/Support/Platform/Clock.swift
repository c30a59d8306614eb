import Glibc

/// The system's wall clock, which is used for stored timestamps.
public enum WallClock {
    /// Nanoseconds since 1970.
    public static var nanoseconds: UInt64 {
        var time = timespec()
        unsafe clock_gettime(CLOCK_REALTIME, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }

    /// Seconds since 1970.
    public static var seconds: UInt64 { nanoseconds / 1_000_000_000 }
}

/// A monotonic clock with a resolution of milliseconds, at a fifth of the cost of a precise one.
public enum CoarseClock {
    /// Nanoseconds since boot, in steps of 1 to 10 ms depending on the kernel.
    public static var nanoseconds: UInt64 {
        var time = timespec()
        unsafe clock_gettime(CLOCK_MONOTONIC_COARSE, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}

/// Measures elapsed time on the same clock as `ContinuousClock`.
///
/// Request paths use it because the size of `ContinuousClock.Instant` is unknown at compile time,
/// which makes every type that contains one slow to copy.
package struct Stopwatch: Sendable {
    private let start: UInt64

    /// Starts measuring.
    package init() { start = Stopwatch.now }

    /// The nanoseconds since the start.
    package var nanoseconds: UInt64 { Stopwatch.now &- start }

    /// The time since the start.
    package var elapsed: Duration { .nanoseconds(Int64(truncatingIfNeeded: nanoseconds)) }

    private static var now: UInt64 {
        var time = timespec()
        unsafe clock_gettime(CLOCK_BOOTTIME, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
