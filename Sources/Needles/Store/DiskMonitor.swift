import Platform
import Locks

/// Detects when the disk of one directory stalls, meaning that a call exceeds its timeout.
package final class DiskMonitor: Sendable {
    /// The call duration after which the disk counts as slow, and is avoided where possible.
    static let slowAfter = Duration.seconds(1)
    /// The call duration after which other replicas take over the disk's requests, where they can.
    static let hangsAfter = Duration.seconds(3)
    /// The timeout multiplier for calls whose duration grows with the file size.
    static let longCallFactor = 12
    /// The number of page cache misses since the last completed read above which the disk counts as
    /// congested.
    private static let missLimit = 192

    package let path: String
    let health = DirectoryHealth()
    private let isShared: Bool
    private let reason: String
    private let shortCalls: CallTimer
    private let longCalls: CallTimer
    private let slow = Atomic(false)
    private let hanging = Atomic(false)
    private let stalled = Atomic(false)
    private let misses = Atomic(0)
    private let observer = Callback<String?, Void>()

    /// Creates a monitor; `isShared` means that the event loops also serve other directories.
    init(path: String, timeout: Duration, isShared: Bool) {
        self.path = path
        self.isShared = isShared
        shortCalls = CallTimer(timeout: timeout)
        longCalls = CallTimer(timeout: timeout * DiskMonitor.longCallFactor)
        reason =
            "the disk of \(path) has not responded for over \(timeout.components.seconds) s: "
            + "its volumes refuse requests until it responds; check the disk"
    }

    /// The error message while the disk is stalled, and `nil` otherwise.
    package var stall: String? { stalled.load(ordering: .relaxed) ? reason : nil }

    /// Whether the disk is stalled, or a normally quick call has been running for ``slowAfter``.
    package var isSlow: Bool { slow.load(ordering: .relaxed) }

    /// Whether the disk is stalled, or a normally quick call has been running for ``hangsAfter``.
    package var isHanging: Bool { hanging.load(ordering: .relaxed) }

    /// Returns the stall message if `error` was caused by a stall, even one that has ended.
    package func stall(in error: NeedleError) -> String? {
        switch error {
        case .io(reason), .readOnly(_, reason): reason
        default: nil
        }
    }

    /// Sets a callback that receives ``stall`` now and after each change; the callback must not
    /// block.
    package func observe(_ body: @escaping @Sendable (String?) -> Void) {
        observer.set(body)
        body(stall)
    }

    /// Runs and monitors a call that a healthy disk completes quickly.
    func measure<R, Failure>(_ call: () throws(Failure) -> R) throws(Failure) -> R {
        try shortCalls.measure(call)
    }

    /// Runs and monitors a call that may take a minute even on a healthy disk.
    func measureLong<R, Failure>(_ call: () throws(Failure) -> R) throws(Failure) -> R {
        try longCalls.measure(call)
    }

    /// Like ``measure(_:)``, for a call whose error may mean that the disk has failed.
    func measureAccess<R>(_ call: () throws(DiskError) -> R) throws(DiskError) -> R {
        do {
            return try measure(call)
        } catch {
            if error.isDeviceError { health.suspect() }
            throw error
        }
    }

    /// Like ``measure(_:)``, for a call that changes the disk.
    func measureWrite<R>(_ call: () throws(DiskError) -> R) throws(DiskError)
        -> R
    {
        try health.writes.observe { () throws(DiskError) in try measureAccess(call) }
    }

    /// Like ``measureLong(_:)``, for a call that changes the disk.
    func measureLongWrite<R>(_ call: () throws(DiskError) -> R)
        throws(DiskError) -> R
    {
        try health.writes.observe { () throws(DiskError) in try measureLong(call) }
    }

    /// Whether the device's queue may be full, so that an event loop must not start reads.
    ///
    /// Even a read with `RWF_NOWAIT` starts I/O on a cache miss, and blocks if that queue is full.
    /// Always `false` if the event loops serve only this directory, because blocking then delays no
    /// other disk's requests.
    var isCongested: Bool {
        isShared && (isSlow || misses.load(ordering: .relaxed) > DiskMonitor.missLimit)
    }

    func noteMiss() { misses.add(1, ordering: .relaxed) }

    func noteRead() { misses.store(0, ordering: .relaxed) }

    /// Checks for overdue calls, and returns whether ``stall`` changed.
    ///
    /// `pause` is the time since the previous check.
    func check(after pause: Duration) -> Bool {
        let short = shortCalls.check(after: pause)
        let long = longCalls.check(after: pause)
        let isStalled = short.isOverdue || long.isOverdue
        slow.store(isStalled || short.waited >= DiskMonitor.slowAfter, ordering: .relaxed)
        hanging.store(isStalled || short.waited >= DiskMonitor.hangsAfter, ordering: .relaxed)
        guard stalled.exchange(isStalled, ordering: .relaxed) != isStalled else { return false }
        observer(stall)
        return true
    }
}

/// Detects hung calls at the cost of two atomic additions per call, without reading a clock.
///
/// Running calls are counted in two counters. New calls use the active counter, so the inactive one
/// can only fall, and ``check(after:)`` swaps the two when it reaches zero. An inactive counter
/// that stays above zero therefore means a hung call.
private struct CallTimer: ~Copyable, Sendable {
    private struct State {
        /// How long the inactive counter has been above zero.
        var waited = Duration.zero
        /// The number of counters that must still drain to zero before a stall is over.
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

    /// Returns how long the oldest calls have waited, and whether they are overdue.
    ///
    /// A stall lasts until the calls that began during it have returned too. Time is measured by
    /// adding up `pause`, the interval between checks, so suspending the process does not look like
    /// a stall.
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
    /// The position of the volume's directory in the store's configuration.
    package var directory: Int { Int(diskID) }

    /// The monitor of the volume's directory, or `nil` if ``StoreConfiguration/stallTimeout`` is
    /// not set.
    package var monitor: DiskMonitor? { environment.monitor }
}
