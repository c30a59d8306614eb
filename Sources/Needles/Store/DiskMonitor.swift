internal import Synchronization

/// Notices when the disk of one directory stops answering.
///
/// Blocking calls are counted in one of two counters. ``check(after:)`` switches to the other counter only
/// when that is zero, so a counter that stays above zero means a call that has not returned. A call costs
/// two atomic additions and reads no clock.
package final class DiskMonitor: Sendable {
    /// After this time in one call the disk is slow: work that has a choice avoids it.
    static let slowAfter = Duration.seconds(1)
    /// The end of every message about a stall.
    static let stallAdvice = "its volumes refuse requests until it responds; check the disk"
    /// Failed attempts to read from memory, with no read from the disk ending, after which no more are made.
    private static let missLimit = 192

    /// The directory.
    package let path: String
    private let timeout: Duration
    private let isShared: Bool
    private let reason: String
    private let even = Atomic(0)
    private let odd = Atomic(0)
    private let usesOdd = Atomic(false)
    private let slow = Atomic(false)
    private let stalled = Atomic(false)
    private let misses = Atomic(0)
    /// How long the counter that is not in use has been above zero.
    private let age = Mutex(Duration.zero)
    private let observer = Mutex<(@Sendable (String?) -> Void)?>(nil)

    /// `isShared`: the server has other directories, which this one must not delay.
    init(path: String, timeout: Duration, isShared: Bool) {
        self.path = path
        self.timeout = timeout
        self.isShared = isShared
        reason =
            "the disk of \(path) has not responded for over \(timeout.components.seconds) s: "
            + DiskMonitor.stallAdvice
    }

    /// Why the directory is stalled; `nil` while it responds.
    package var stall: String? { stalled.load(ordering: .relaxed) ? reason : nil }

    /// Whether a call has been under way for a second.
    package var isSlow: Bool { slow.load(ordering: .relaxed) }

    /// Sets who is told when ``stall`` changes; it must not block.
    package func observe(_ body: @escaping @Sendable (String?) -> Void) {
        observer.withLock { $0 = body }
        body(stall)
    }

    /// Runs a call that waits for the disk and, on a sound one, returns soon.
    func measure<R, Failure>(_ call: () throws(Failure) -> R) throws(Failure) -> R {
        let isOdd = usesOdd.load(ordering: .relaxed)
        count(1, isOdd)
        defer { count(-1, isOdd) }
        return try call()
    }

    private func count(_ calls: Int, _ isOdd: Bool) {
        if isOdd { odd.add(calls, ordering: .relaxed) } else { even.add(calls, ordering: .relaxed) }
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
    ///
    /// It adds up pauses and reads no clock, so a process that was suspended does not blame its disks.
    func check(after pause: Duration) -> Bool {
        let isOdd = usesOdd.load(ordering: .relaxed)
        let earlier = isOdd ? even.load(ordering: .relaxed) : odd.load(ordering: .relaxed)
        if earlier == 0 { usesOdd.store(!isOdd, ordering: .relaxed) }
        let waited = age.withLock { age in
            age = earlier == 0 ? .zero : age + pause
            return age
        }
        let isStalled = waited >= timeout
        slow.store(isStalled || waited >= DiskMonitor.slowAfter, ordering: .relaxed)
        guard stalled.exchange(isStalled, ordering: .relaxed) != isStalled else { return false }
        observer.withLock { $0 }?(stall)
        return true
    }
}

extension NeedleError {
    /// Whether it says that a directory has stalled; nothing was changed then.
    package var isStall: Bool {
        if case .io(let text) = self { text.hasSuffix(DiskMonitor.stallAdvice) } else { false }
    }
}

extension Volume {
    /// The index of its directory in the store's configuration.
    package var directory: Int { Int(diskID) }

    /// Watches its directory; `nil` in a store without ``StoreConfiguration/stallTimeout``.
    package var monitor: DiskMonitor? { environment.monitor }
}
