internal import Synchronization

/// Notices when the disk of one directory stops answering.
package final class DiskMonitor: Sendable {
    /// After this time in one call the disk is slow: work that has a choice avoids it.
    static let slowAfter = Duration.seconds(1)
    /// How many times the timeout a call gets whose time grows with the size of a file.
    static let longCallFactor = 12
    /// Failed attempts to read from memory, with no read from the disk ending, after which no more are made.
    private static let missLimit = 192

    /// The directory.
    package let path: String
    private let isShared: Bool
    private let reason: String
    private let shortCalls: CallTimer
    private let longCalls: CallTimer
    private let slow = Atomic(false)
    private let stalled = Atomic(false)
    private let misses = Atomic(0)
    private let observer = Mutex<(@Sendable (String?) -> Void)?>(nil)

    /// `isShared`: the server has other directories, which this one must not delay.
    init(path: String, timeout: Duration, isShared: Bool) {
        self.path = path
        self.isShared = isShared
        shortCalls = CallTimer(timeout: timeout)
        longCalls = CallTimer(timeout: timeout * DiskMonitor.longCallFactor)
        reason =
            "the disk of \(path) has not responded for over \(timeout.components.seconds) s: "
            + "its volumes refuse requests until it responds; check the disk"
    }

    /// Why the directory is stalled; `nil` while it responds.
    package var stall: String? { stalled.load(ordering: .relaxed) ? reason : nil }

    /// Whether a call has been under way for a second.
    package var isSlow: Bool { slow.load(ordering: .relaxed) }

    /// The text of ``stall`` if an operation was refused with it, also when the stall is over.
    package func stall(in error: NeedleError) -> String? {
        switch error {
        case .io(reason), .readOnly(_, reason): reason
        default: nil
        }
    }

    /// Sets who is told when ``stall`` changes; it must not block.
    package func observe(_ body: @escaping @Sendable (String?) -> Void) {
        observer.withLock { $0 = body }
        body(stall)
    }

    /// Runs a call that waits for the disk and, on a sound one, returns soon.
    func measure<R, Failure>(_ call: () throws(Failure) -> R) throws(Failure) -> R {
        try shortCalls.measure(call)
    }

    /// Runs a call for which a sound disk may need a minute.
    func measureLong<R, Failure>(_ call: () throws(Failure) -> R) throws(Failure) -> R {
        try longCalls.measure(call)
    }

    /// Whether an event loop must not start reads.
    ///
    /// A read with `RWF_NOWAIT` that misses the cache starts the I/O, and blocks if the device's queue is full.
    var isCongested: Bool {
        isShared && (isSlow || misses.load(ordering: .relaxed) > DiskMonitor.missLimit)
    }

    func noteMiss() { misses.add(1, ordering: .relaxed) }

    func noteRead() { misses.store(0, ordering: .relaxed) }

    /// Looks at the calls, `pause` after the last look; returns whether ``stall`` has changed.
    func check(after pause: Duration) -> Bool {
        let (short, long) = (shortCalls.check(after: pause), longCalls.check(after: pause))
        let isStalled = short.isOverdue || long.isOverdue
        slow.store(isStalled || short.waited >= DiskMonitor.slowAfter, ordering: .relaxed)
        guard stalled.exchange(isStalled, ordering: .relaxed) != isStalled else { return false }
        observer.withLock { $0 }?(stall)
        return true
    }
}

/// Finds calls that do not return, for two atomic additions per call and without a clock.
///
/// Calls are counted in one of two counters. ``check(after:)`` switches to the other counter only when that is
/// zero, so a counter that stays above zero means a call that has not returned.
private struct CallTimer: ~Copyable, Sendable {
    private struct State {
        /// How long the counter that is not in use has been above zero.
        var waited = Duration.zero
        /// Counters that have had calls since one was overdue, and have not been zero since.
        var suspects = 0
    }

    private let timeout: Duration
    private let even = Atomic(0)
    private let odd = Atomic(0)
    private let usesOdd = Atomic(false)
    private let state = Mutex(State())

    init(timeout: Duration) { self.timeout = timeout }

    func measure<R, Failure>(_ call: () throws(Failure) -> R) throws(Failure) -> R {
        let isOdd = usesOdd.load(ordering: .relaxed)
        count(1, isOdd)
        defer { count(-1, isOdd) }
        return try call()
    }

    private func count(_ calls: Int, _ isOdd: Bool) {
        if isOdd { odd.add(calls, ordering: .relaxed) } else { even.add(calls, ordering: .relaxed) }
    }

    /// It stays overdue until the calls that began meanwhile have returned too.
    ///
    /// It adds up pauses, so a process that was suspended does not blame its disks.
    func check(after pause: Duration) -> (waited: Duration, isOverdue: Bool) {
        let isOdd = usesOdd.load(ordering: .relaxed)
        let earlier = isOdd ? even.load(ordering: .relaxed) : odd.load(ordering: .relaxed)
        if earlier == 0 { usesOdd.store(!isOdd, ordering: .relaxed) }
        return state.withLock { [timeout] state in
            state.waited = earlier == 0 ? .zero : state.waited + pause
            if earlier == 0 { state.suspects = max(0, state.suspects - 1) }
            if state.waited >= timeout { state.suspects = 2 }
            return (state.waited, state.suspects > 0)
        }
    }
}

extension Volume {
    /// The index of its directory in the store's configuration.
    package var directory: Int { Int(diskID) }

    /// Watches its directory; `nil` in a store without ``StoreConfiguration/stallTimeout``.
    package var monitor: DiskMonitor? { environment.monitor }
}
