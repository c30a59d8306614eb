import Bytes
import CPosix
import Glibc
import Platform
import Locks

/// An event loop: one thread that polls sockets with epoll and runs their callbacks.
///
/// A connection stays on one loop, so its state needs no lock. Other threads submit work with
/// ``execute(_:)``. Code on a loop must not block, because that stalls all its connections.
///
/// A *turn* is one iteration: handle socket events, fire due timers, run submitted work, and flush
/// writes.
public final class Loop: TaskExecutor, SerialExecutor, @unchecked Sendable {
    // `@unchecked`: `inbox` has a lock and `thread` is atomic. All other mutable state is accessed
    // only on the loop's thread.

    enum Job: Sendable {
        case work(@Sendable () -> Void)
        case task(UnownedJob)
    }

    struct Inbox {
        var jobs: [Job] = []
        /// Whether the loop will check the inbox before it sleeps, and so needs no wakeup.
        var isAwake = false
        var mustStop = false
    }

    let inbox = Mutex(Inbox())
    /// The initializer sets this, before any other thread knows of the loop.
    private(set) var eager: EagerExecutor?
    /// The thread that runs the loop; 0 for none.
    let thread = Atomic<UInt>(0)
    let epoll: CInt
    private let wakeupDescriptor: CInt
    /// Whether a test drives the turns and the clock.
    let isManual: Bool

    /// Connections by their descriptors.
    var connections: [Connection?] = []
    /// The event handlers of listening and connecting sockets, by descriptor.
    var watchers: [CInt: (UInt32) -> Void] = [:]
    /// Incremented for each connection, to detect stale events after a descriptor is reused.
    var generation: UInt32 = 0
    /// Connections with bytes to send at the end of the turn.
    var unsent: [Connection] = []
    /// Closed connections whose handlers have not been notified yet.
    var ended: [Connection] = []
    /// Connections on mock sockets.
    var scripted: [Connection] = []
    var timers = LoopTimerQueue()
    private var timerNumber: UInt64 = 0
    /// The work queued by `later`.
    var laterWork: [() -> Void] = []
    /// An empty array that is swapped with the inbox's jobs, so that neither is reallocated.
    var spareJobs: [Job] = []
    /// Nanoseconds since the loop began, read once a turn.
    var clock: Int64 = 0
    private let birth = ContinuousClock.now
    private let birthNanoseconds = Loop.monotonic()

    /// The receive buffer of all the loop's connections, reused unless a callback retains a slice.
    var input = ByteBuffer()
    var tls = TLSScratch()
    static let inputBytes = 64 << 10

    init(isManual: Bool) {
        self.isManual = isManual
        epoll = isManual ? -1 : epoll_create1(CInt(EPOLL_CLOEXEC))
        wakeupDescriptor = isManual ? -1 : eventfd(0, CInt(EFD_CLOEXEC | EFD_NONBLOCK))
        eager = EagerExecutor(self)
        guard !isManual else { return }
        guard epoll >= 0, wakeupDescriptor >= 0 else {
            Shortage.exit("cannot create an event loop: \(SocketError(code: errno))")
        }
        // The eventfd is edge-triggered, so it never has to be drained.
        let events = EPOLLIN.rawValue | EPOLLET.rawValue
        _ = weed_epoll_set(epoll, EPOLL_CTL_ADD, wakeupDescriptor, events, Loop.wakeupToken)
    }

    deinit {
        guard !isManual else { return }
        Glibc.close(wakeupDescriptor)
        Glibc.close(epoll)
    }

    static let wakeupToken = UInt64.max

    /// The cached time of the current turn.
    public var now: ContinuousClock.Instant { birth.advanced(by: .nanoseconds(clock)) }

    /// The current time.
    public static var now: ContinuousClock.Instant { .now }

    static func monotonic() -> Int64 {
        var time = timespec()
        unsafe clock_gettime(CLOCK_MONOTONIC, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }

    func readClock() { if !isManual { clock = Loop.monotonic() - birthNanoseconds } }

    // MARK: - Work

    /// Runs `work` in a later turn, in submission order; may be called on any thread.
    public func execute(_ work: @escaping @Sendable () -> Void) { post(.work(work)) }

    private func post(_ job: Job) {
        let mustWake = inbox.withLock { inbox in
            inbox.jobs.append(job)
            defer { inbox.isAwake = true }
            return !inbox.isAwake
        }
        if mustWake { wake() }
    }

    /// Defers `work` until the events of other connections have been handled.
    ///
    /// Must be called on the loop.
    public func later(_ work: @escaping () -> Void) {
        preconditionCurrent()
        laterWork.append(work)
    }

    /// Runs `work` once after `delay`; must be called on the loop.
    @discardableResult
    public func after(_ delay: Duration, _ work: @escaping () -> Void) -> LoopTimer {
        add(delay.nanoseconds, interval: nil, work)
    }

    /// Runs `work` periodically, starting after one `interval`.
    ///
    /// Must be called on the loop. Missed runs are skipped: the next run is one interval after a
    /// late one.
    @discardableResult
    public func every(_ interval: Duration, _ work: @escaping () -> Void) -> LoopTimer {
        add(interval.nanoseconds, interval: max(1, interval.nanoseconds), work)
    }

    private func add(_ delay: Int64, interval: Int64?, _ work: @escaping () -> Void) -> LoopTimer {
        preconditionCurrent()
        // The cached clock may be stale by now.
        readClock()
        timerNumber += 1
        let timer = LoopTimer(
            due: clock &+ max(0, delay), number: timerNumber, interval: interval, work: work)
        if timers.count > 64, timerNumber % 64 == 0 { timers.dropCancelled() }
        timers.insert(timer)
        return timer
    }

    // MARK: - Threads

    /// Whether the caller runs on this loop.
    public var isCurrent: Bool { thread.load(ordering: .relaxed) == UInt(pthread_self()) }

    /// Traps unless the caller runs on this loop.
    public func preconditionCurrent() {
        precondition(isCurrent, "called on another thread than that of the event loop")
    }

    private func wake() {
        guard !isManual else { return }
        _ = eventfd_write(wakeupDescriptor, 1)
    }

    // MARK: - Tasks

    /// Runs a Swift concurrency job in a later turn.
    public func enqueue(_ job: consuming ExecutorJob) { post(.task(UnownedJob(job))) }

    /// Returns this loop as an actor executor.
    public func asUnownedSerialExecutor() -> UnownedSerialExecutor {
        unsafe UnownedSerialExecutor(ordinary: self)
    }

    /// Traps unless the caller runs on this loop.
    public func checkIsolated() { preconditionCurrent() }

    func perform(_ job: Job) {
        switch job {
        case .work(let work): work()
        case .task(let task):
            unsafe task.runSynchronously(
                isolatedTo: asUnownedSerialExecutor(), taskExecutor: asUnownedTaskExecutor())
        }
    }
}

extension Duration {
    /// The duration in whole nanoseconds, clamped to avoid overflow.
    var nanoseconds: Int64 {
        let (seconds, attoseconds) = components
        let (scaled, isTooLong) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
        let (sum, isOver) = scaled.addingReportingOverflow(attoseconds / 1_000_000_000)
        return isTooLong || isOver ? (seconds < 0 ? .min : .max / 2) : min(sum, .max / 2)
    }
}
