import Glibc
import Platform
import Locks

/// The I/O rate limit shared by a server's compactions, volume transfers and verification.
///
/// This maintenance work yields to clients. While client requests arrive, it gets a quarter of the
/// configured rate. If no rate is configured, it pauses for about half of the time instead.
package final class MaintenanceBudget: Sendable {
    /// The factor by which the rate is reduced while clients are active.
    static let busySlowdown = 4
    /// The interval at which client activity is sampled.
    static let look = Duration.milliseconds(50)
    /// The longest that maintenance pauses at a time to yield to clients, when there is no rate
    /// limit.
    static let longestBreak = Duration.milliseconds(50)

    private struct State {
        /// The time until which maintenance must pause to stay within the rate limit.
        var settled: ContinuousClock.Instant?
        var requests: UInt64 = 0
        var looked: ContinuousClock.Instant?
        var isBusy = false
    }

    /// The rate limit, or 0 for none.
    package let bytesPerSecond: Int
    private let state = Mutex(State())
    private let requests = Callback<Void, UInt64>()

    /// Creates a budget; a rate of 0 means no limit.
    package init(bytesPerSecond: Int = 0) { self.bytesPerSecond = bytesPerSecond }

    /// Sets the source of the total client request count, which is used to detect activity.
    package func giveWay(to requests: @escaping @Sendable () -> UInt64) {
        self.requests.set(requests)
    }

    /// Counts `bytes` that were read for another server, and returns how long that one is to pause.
    ///
    /// The pause covers only earlier work, so that it does not add to the reader's own rate limit.
    package func charge(served bytes: Int) -> Duration {
        let now = ContinuousClock.now
        let due = state.withLock { $0.settled } ?? now
        _ = settle(bytes, took: .zero, now: now)
        return max(.zero, due - now)
    }

    /// Counts `bytes` of work that took `time` against the limit, and returns when to continue.
    func settle(
        _ bytes: Int, took time: Duration, now: ContinuousClock.Instant
    ) -> ContinuousClock.Instant {
        let count = requests() ?? 0
        return state.withLock { state in
            if state.looked.map({ now - $0 >= MaintenanceBudget.look }) ?? true {
                state.isBusy = state.looked != nil && count != state.requests
                state.requests = count
                state.looked = now
            }
            guard bytesPerSecond > 0 else {
                return state.isBusy ? now + min(time, MaintenanceBudget.longestBreak) : now
            }
            let seconds = Double(bytes) / Double(bytesPerSecond)
            let cost = Duration.seconds(
                state.isBusy ? seconds * Double(MaintenanceBudget.busySlowdown) : seconds)
            let settled = max(state.settled ?? now, now) + cost
            state.settled = settled
            return settled
        }
    }
}

/// Rate-limits one maintenance task.
///
/// Pauses are not capped, so a large record is followed by a proportionally long pause.
package struct Pacer: Sendable {
    /// The number of bytes that accumulate before they are charged to the rate limit.
    static let step = 256 << 10
    /// The maximum sleep between cancellation checks, which bounds the delay of a shutdown.
    static let longestSleep = Duration.milliseconds(100)

    private let bytesPerSecond: Int
    private let budget: MaintenanceBudget?
    /// The time until which the task must pause to stay within its own rate limit.
    private var settled: ContinuousClock.Instant?
    private var owed = 0
    private var began = ContinuousClock.now

    /// Creates a pacer that obeys both the shared `budget` and its own rate (0 for no limit).
    package init(_ budget: MaintenanceBudget?, bytesPerSecond: Int = 0) {
        self.budget = budget
        self.bytesPerSecond = bytesPerSecond
    }

    private var leastCharge: Int {
        bytesPerSecond > 0 ? min(Pacer.step, bytesPerSecond / 10) : Pacer.step
    }

    /// Charges `bytes` of work and returns how long to pause.
    package mutating func pause(
        after bytes: Int, now: ContinuousClock.Instant = .now
    ) -> Duration {
        owed += bytes
        guard owed >= leastCharge else { return .zero }
        var end = budget?.settle(owed, took: now - began, now: now) ?? now
        if bytesPerSecond > 0 {
            let own =
                max(settled ?? now, now)
                + .seconds(Double(owed) / Double(bytesPerSecond))
            settled = own
            end = max(end, own)
        }
        owed = 0
        began = end
        return end - now
    }

    /// Charges `bytes` and sleeps for the resulting pause, or until `isOver` returns true.
    package mutating func pay(_ bytes: Int, unless isOver: () -> Bool = { false }) {
        // Reading the clock would be a notable part of the work for a small file.
        guard owed + bytes >= leastCharge else { return owed += bytes }
        var left = pause(after: bytes)
        while left > .zero, !isOver() {
            let part = min(left, Pacer.longestSleep)
            usleep(UInt32(part / .microseconds(1)))
            left -= part
        }
    }
}

extension Volume {
    func makePacer() -> Pacer {
        Pacer(environment.maintenance, bytesPerSecond: environment.compactionBytesPerSecond)
    }

    /// Charges `bytes` to `pacer` and sleeps; throws as soon as the volume closes.
    func pace(_ pacer: inout Pacer, _ bytes: UInt64) throws(NeedleError) {
        let isClosed = { self.committer.isClosed }
        pacer.pay(Int(clamping: bytes), unless: isClosed)
        if isClosed() { throw .closed(id) }
    }
}
