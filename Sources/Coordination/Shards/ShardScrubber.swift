import Erasure
import Log
import Platform
import ReplicaControl
import Locks

/// Verifies every shard of one directory within each period, on the schedule that volumes have.
///
/// It shares threads with the scrubbers of the volumes, so it does not sleep to keep its rate. A
/// step reads as much as the time since the last one allows.
final class ShardScrubber: Sendable {
    /// The longest pause between steps.
    static let idlePause = Duration.seconds(5)
    private static let busyPause = Duration.milliseconds(100)
    /// The most bytes that one step reads.
    private static let stepLimit = Double(8 << 20)
    /// The minimum rate in bytes per second.
    private static let leastRate: UInt64 = 4 << 20
    /// The average number of shards per second that planning may visit.
    private static let visitRate = 50

    private struct State {
        /// The shards that are due, with the most urgent one last.
        var queue: [ShardCopy] = []
        /// The check of the last shard of the queue.
        var check: ShardCheck?
        var rate: UInt64 = 0
        /// The bytes that may be read now.
        var credit = 0.0
        var lastStep: Duration?
        var nextPlan: Duration?
    }

    private let directory: Int
    private let store: ShardStore
    private let period: UInt64
    /// The state, or `nil` while a step uses it.
    private let state = Mutex<State?>(State())

    init(directory: Int, of store: ShardStore, period: UInt64) {
        self.directory = directory
        self.store = store
        self.period = min(period, UInt64(UInt32.max))
    }

    /// Reads a bounded amount, and returns how long to wait before the next call.
    ///
    /// `didRead` gets the size of each read, and returns whether to go on.
    func step(didRead: (Int) -> Bool) -> Duration {
        guard period > 0, var own = state.withLock({ $0.take() }) else { return Self.idlePause }
        defer { state.withLock { [own] in $0 = own } }
        let now = store.environment.now
        if own.queue.isEmpty, own.nextPlan.map({ now >= $0 }) ?? true { plan(&own) }
        let elapsed = own.lastStep.map { now - $0 } ?? Self.busyPause
        own.credit = min(own.credit + elapsed / .seconds(1) * Double(own.rate), Self.stepLimit)
        own.lastStep = now
        while own.credit > 0, let copy = own.queue.last {
            let bytes = advance(copy, &own)
            // A small file costs a seek, so it counts as a few pages at least.
            own.credit -= Double(max(bytes, 16 << 10))
            guard didRead(bytes) else { break }
        }
        guard !own.queue.isEmpty else { return min(.milliseconds(period * 50), Self.idlePause) }
        let spent = store.environment.now - now
        return max(.zero, min(Self.busyPause, .seconds(Self.stepLimit / Double(own.rate))) - spent)
    }

    private func advance(_ copy: ShardCopy, _ state: inout State) -> Int {
        let begun = state.check.take()
        defer { if state.check == nil { state.queue.removeLast() } }
        guard store.current(copy)?.checkedAt == copy.checkedAt else { return 0 }
        do throws(DiskError) {
            var check: ShardCheck
            if let begun { check = begun } else { check = try copy.makeCheck() }
            let bytes = try check.advance()
            if check.isIntact == nil { state.check = check } else { store.record(check, of: copy) }
            return bytes
        } catch {
            if store.failure(error, of: copy).kind != .notFound {
                store.logger.error("the scrub of a shard failed, and will be retried: \(error)")
            }
            return 0
        }
    }

    /// Queues the shards that are due, and computes the lowest rate that meets every deadline.
    ///
    /// A shard is due after half of the period, and its deadline is at four fifths.
    private func plan(_ state: inout State) {
        let copies = store.copies(in: directory).sorted { $0.checkedAt < $1.checkedAt }
        let now = store.wallSeconds
        let dueAge = max(1, period / 2)
        let deadline = period * 4 / 5
        var bytes = UInt64(0)
        var wait = dueAge
        state.rate = Self.leastRate
        for copy in copies {
            // A time far in the future was taken from a wrong clock.
            let age = copy.checkedAt > now + dueAge ? dueAge : now - min(copy.checkedAt, now)
            bytes += copy.size
            state.rate = max(state.rate, bytes / max(deadline - min(age, deadline), period / 10, 1))
            if age >= dueAge { state.queue.append(copy) }
            // The next plan also retries the checks that fail.
            wait = min(wait, age >= dueAge ? min(period / 20, 3600) : dueAge - age)
        }
        state.queue.reverse()
        let spacing = min(UInt64(copies.count / Self.visitRate), period / 20)
        state.nextPlan = store.environment.now + .seconds(max(wait, spacing, 1))
    }
}
