/// Measures the rate at which a count of bytes has risen over the last half minute to minute.
struct RateMeter {
    private typealias Sample = (bytes: UInt64, time: Duration)

    private static let halfWindow = Duration.seconds(30)
    /// The shortest time over which a rate is reported, because a shorter one would mostly show the
    /// throttle's burst.
    private static let shortestWindow = Duration.seconds(2)

    /// The sample from which the rate is measured; `newer` replaces it every half window.
    private var older: Sample?
    private var newer: Sample?

    /// Takes the current count, and returns the bytes per second, or 0 for the first two seconds.
    mutating func rate(with bytes: UInt64, at now: Duration) -> UInt64 {
        if newer.map({ now - $0.time >= Self.halfWindow }) ?? true {
            older = newer ?? (bytes, now)
            newer = (bytes, now)
        }
        guard let older, now - older.time >= Self.shortestWindow else { return 0 }
        return UInt64(Double(bytes - older.bytes) / ((now - older.time) / .seconds(1)))
    }
}
