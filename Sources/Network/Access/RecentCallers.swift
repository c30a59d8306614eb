import Locks

/// Tracks callers that failed an access check, for status reports and to rate-limit logging.
public final class RecentCallers: Sendable {
    /// The maximum number of tracked callers; new callers are ignored until others expire.
    static let limit = 256
    /// How long after its last request a caller is remembered.
    static let lifetime = Duration.seconds(24 * 3600)
    /// The least time between two log lines about one caller.
    static let logInterval = Duration.seconds(600)

    private typealias Times = (seen: ContinuousClock.Instant, logged: ContinuousClock.Instant)
    private let callers = Mutex<[Caller: Times]>([:])

    /// Creates an empty set.
    public init() {}

    /// Notes a request; returns whether to log it.
    public func record(_ caller: Caller, now: ContinuousClock.Instant = .now) -> Bool {
        let caller = caller.machine
        return callers.withLock { callers in
            if let times = callers[caller], now - times.logged < Self.logInterval {
                callers[caller]?.seen = now
                return false
            }
            if callers[caller] == nil, callers.count >= Self.limit {
                callers = callers.filter { now - $0.value.seen < Self.logInterval }
                guard callers.count < Self.limit else { return false }
            }
            callers[caller] = (now, now)
            return true
        }
    }

    /// Returns the tracked callers, sorted by address.
    public func all(now: ContinuousClock.Instant = .now) -> [Caller] {
        callers.withLock { $0.filter { now - $0.value.seen < Self.lifetime }.keys }
            .sorted { $0.address < $1.address }
    }
}
