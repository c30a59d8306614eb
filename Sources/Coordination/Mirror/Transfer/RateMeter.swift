/// Measures the rate at which a count of bytes has risen over the last half minute to minute.
struct RateMeter {
    private typealias Sample = (bytes: UInt64, time: Duration)

    private static let halfWindow = Duration.seconds(30)
    /// The rate over a shorter time would mostly show the throttle's burst.
    private static let shortestWindow = Duration.seconds(2)

    private var older: Sample?
    private var newer: Sample?

    /// Takes the present count, and returns the bytes per second; 0 at first.
    mutating func rate(with bytes: UInt64, at now: Duration) -> UInt64 {
        if newer.map({ now - $0.time >= Self.halfWindow }) ?? true {
            older = newer ?? (bytes, now)
            newer = (bytes, now)
        }
        guard let older, now - older.time >= Self.shortestWindow else { return 0 }
        return UInt64(Double(bytes - older.bytes) / ((now - older.time) / .seconds(1)))
    }
}
