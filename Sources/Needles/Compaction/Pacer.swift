internal import Glibc
internal import Synchronization

/// What all maintenance of a server together may read or copy in a second: compaction, volumes that come and go,
/// checks for damage.
///
/// It gives way to clients: while they are served it gets a part of that only, and without a limit half of the time.
public final class MaintenanceBudget: Sendable {
    /// By how much slower it is while clients are served.
    static let courtesy = 4
    /// Time between two looks whether clients are served.
    static let look = Duration.milliseconds(50)
    /// The longest pause after a piece when there is no limit.
    static let longestBreak = Duration.milliseconds(50)

    private struct State {
        /// When everything that was done is paid for.
        var settled: ContinuousClock.Instant?
        var requests: UInt64 = 0
        var looked: ContinuousClock.Instant?
        var isBusy = false
    }

    /// Bytes a second; 0 is no limit.
    public let bytesPerSecond: Int
    private let state = Mutex(State())
    private let requests = Mutex<(@Sendable () -> UInt64)?>(nil)

    /// A budget of so many bytes a second; 0 is no limit.
    public init(bytesPerSecond: Int = 0) { self.bytesPerSecond = bytesPerSecond }

    /// Says how many requests of clients there were so far.
    public func giveWay(to requests: @escaping @Sendable () -> UInt64) {
        self.requests.withLock { $0 = requests }
    }

    /// Accounts for some bytes, which took so long; until when whoever worked on them has to pause.
    func settle(
        _ bytes: Int, took time: Duration, now: ContinuousClock.Instant
    ) -> ContinuousClock.Instant {
        let count = requests.withLock { $0 }?() ?? 0
        return state.withLock { state in
            if state.looked.map({ now - $0 >= MaintenanceBudget.look }) ?? true {
                state.isBusy = state.looked != nil && count != state.requests
                (state.requests, state.looked) = (count, now)
            }
            guard bytesPerSecond > 0 else {
                return state.isBusy ? now + min(time, MaintenanceBudget.longestBreak) : now
            }
            let seconds = Double(bytes) / Double(bytesPerSecond)
            let cost = Duration.seconds(
                state.isBusy ? seconds * Double(MaintenanceBudget.courtesy) : seconds)
            let settled = max(state.settled ?? now, now) + cost
            state.settled = settled
            return settled
        }
    }
}

/// Slows one piece of maintenance down to what it may take.
///
/// Nothing is forgotten: after a large record the pause is as long as that takes.
public struct Pacer: Sendable {
    /// Bytes that are accounted for together.
    static let step = 256 << 10
    /// The longest single sleep: a server that stops is not to wait for more.
    static let longestSleep = Duration.milliseconds(100)

    private let bytesPerSecond: Int
    private let budget: MaintenanceBudget?
    /// When everything is paid for by the limit of its own.
    private var settled: ContinuousClock.Instant?
    private var owed = 0
    private var began = ContinuousClock.now

    /// A pacer with a part in a budget, and a limit of its own, of which 0 is none.
    public init(_ budget: MaintenanceBudget?, bytesPerSecond: Int = 0) {
        self.budget = budget
        self.bytesPerSecond = bytesPerSecond
    }

    /// Accounts for bytes that were worked on; how long to pause before the next.
    public mutating func pause(
        after bytes: Int, now: ContinuousClock.Instant = .now
    ) -> Duration {
        owed += bytes
        let least = bytesPerSecond > 0 ? min(Pacer.step, bytesPerSecond / 10) : Pacer.step
        guard owed >= least else { return .zero }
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

    /// Accounts for bytes, and sleeps as long as that asks for, or until `isOver` holds.
    mutating func pay(_ bytes: Int, unless isOver: () -> Bool = { false }) {
        var left = pause(after: bytes)
        while left > .zero, !isOver() {
            let part = min(left, Pacer.longestSleep)
            usleep(UInt32(part / .microseconds(1)))
            left -= part
        }
    }
}

extension Volume {
    /// A pacer for one piece of maintenance on this volume.
    func makePacer() -> Pacer {
        Pacer(environment.maintenance, bytesPerSecond: environment.compactionBytesPerSecond)
    }

    /// Pauses as long as some bytes ask for.
    ///
    /// Throws when the volume closes: a server that stops does not wait.
    func pace(_ pacer: inout Pacer, _ bytes: UInt64) throws(NeedleError) {
        let isClosed = { self.queue.withLock { $0.isClosed } }
        pacer.pay(Int(clamping: bytes), unless: isClosed)
        if isClosed() { throw .closed(id) }
    }
}
