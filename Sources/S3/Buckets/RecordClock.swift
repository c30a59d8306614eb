import Locks

/// Dates records, by the gateway's clock unless that is behind the leader's trusted time.
///
/// A lifecycle rule counts from that date, so a slow clock would otherwise have new objects expire.
final class RecordClock: Sendable {
    /// The milliseconds by which the gateway's clock may be behind, which is the tolerance of all clocks.
    private static let tolerance: Int64 = 5000

    /// The leader's Unix milliseconds minus the monotonic ones, as last heard.
    private let offset = Atomic<Int64>(.min / 2)

    private static func milliseconds(_ time: Duration) -> Int64 {
        time.components.seconds * 1000 + time.components.attoseconds / 1_000_000_000_000_000
    }

    /// Notes a Unix second that the leader had reached before the monotonic time `now`.
    func hear(leaderTime: UInt64, now: Duration) {
        let time = Int64(min(leaderTime, 1 << 48)) * 1000
        offset.store(time - Self.milliseconds(now), ordering: .relaxed)
    }

    /// Returns the present date in Unix milliseconds.
    func date(in environment: any BucketEnvironment) -> UInt64 {
        let own = environment.wallClock
        let leader = offset.load(ordering: .relaxed) + Self.milliseconds(environment.now)
        return leader - Self.tolerance > Int64(clamping: own) ? UInt64(leader) : own
    }
}
