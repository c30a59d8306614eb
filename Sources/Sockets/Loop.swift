internal import Bytes
internal import CPosix
internal import Glibc
internal import Platform
internal import Synchronization

/// A thread that waits for many sockets at once, and does all the work of their connections.
///
/// A connection lives and dies on one loop, so nothing about it needs a lock. Work from other threads
/// comes in by ``execute(_:)``. Nothing that runs on a loop may block: every other connection of that
/// loop would wait, too.
///
/// One turn: events of sockets, timers that are due, work that was handed in, then everything
/// written is sent.
public final class Loop: TaskExecutor, SerialExecutor, @unchecked Sendable {
    // `@unchecked`: `inbox` and `thread` may be touched by any thread, constants by all; everything else on
    // the loop's own thread only.

    enum Job: Sendable {
        case work(@Sendable () -> Void)
        case task(UnownedJob)
    }

    struct Inbox {
        var jobs: [Job] = []
        /// Whether the loop looks in here before it sleeps the next time.
        var isAwake = false
        var mustStop = false
    }

    let inbox = Mutex(Inbox())
    /// The thread that runs the loop; 0 for none.
    let thread = Atomic<UInt>(0)
    let epoll: CInt
    private let bell: CInt
    /// Whether a test gives the turns, and makes time pass.
    let isManual: Bool

    /// Connections by their descriptors.
    var connections: [Connection?] = []
    /// Other sockets by theirs: those that listen, and those that are being connected.
    var watchers: [CInt: (UInt32) -> Void] = [:]
    /// Tells an event of a descriptor from one of the socket that had its number before.
    var generation: UInt32 = 0
    /// Connections with bytes to send at the end of the turn.
    var unsent: [Connection] = []
    /// Connections that have ended and whose owners do not know yet.
    var ended: [Connection] = []
    /// Connections moved by a test.
    var scripted: [Connection] = []
    var timers = TimerQueue()
    private var timerNumber: UInt64 = 0
    /// What `later` took for the next turn.
    var laterWork: [() -> Void] = []
    /// Nanoseconds since the loop began, read once a turn.
    var clock: Int64 = 0
    private let birth = ContinuousClock.now
    private let birthNanoseconds = Loop.monotonic()

    /// Where everything that arrives is received first.
    ///
    /// Lent to whoever gets the bytes: the memory is used again when nobody has kept it.
    var input = ByteBuffer()
    var tls = TLSScratch()
    /// Bytes that are received at once.
    static let inputBytes = 64 << 10

    init(isManual: Bool) {
        self.isManual = isManual
        epoll = isManual ? -1 : epoll_create1(CInt(EPOLL_CLOEXEC))
        bell = isManual ? -1 : eventfd(0, CInt(EFD_CLOEXEC | EFD_NONBLOCK))
        guard !isManual else { return }
        precondition(epoll >= 0 && bell >= 0, "no event loop could be made: errno \(errno)")
        // told once for each ring, so it need not be read
        let events = EPOLLIN.rawValue | EPOLLET.rawValue
        _ = weed_epoll_set(epoll, EPOLL_CTL_ADD, bell, events, Loop.bellToken)
    }

    deinit {
        guard !isManual else { return }
        Glibc.close(bell)
        Glibc.close(epoll)
    }

    static let bellToken = UInt64.max

    /// The time of this turn.
    public var now: ContinuousClock.Instant { birth.advanced(by: .nanoseconds(clock)) }

    /// The time.
    public static var now: ContinuousClock.Instant { .now }

    static func monotonic() -> Int64 {
        var time = timespec()
        unsafe clock_gettime(CLOCK_MONOTONIC, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }

    func readClock() { if !isManual { clock = Loop.monotonic() - birthNanoseconds } }

    // MARK: - Work

    /// Does `work` in a later turn, after what was handed in before.
    ///
    /// May be called on any thread, the loop's own included.
    public func execute(_ work: @escaping @Sendable () -> Void) { post(.work(work)) }

    private func post(_ job: Job) {
        let mustWake = inbox.withLock { inbox in
            inbox.jobs.append(job)
            defer { inbox.isAwake = true }
            return !inbox.isAwake
        }
        if mustWake { wake() }
    }

    /// Does `work` in the next turn, after the events of other connections.
    ///
    /// On the loop only.
    public func later(_ work: @escaping () -> Void) {
        preconditionCurrent()
        laterWork.append(work)
    }

    /// Does `work` once, when so much time has passed.
    ///
    /// On the loop only.
    @discardableResult
    public func after(_ delay: Duration, _ work: @escaping () -> Void) -> LoopTimer {
        add(delay.nanoseconds, interval: nil, work)
    }

    /// Does `work` again and again, the first time when `interval` has passed.
    ///
    /// On the loop only. A loop that was held up makes up for nothing: the next call is an interval after
    /// the late one.
    @discardableResult
    public func every(_ interval: Duration, _ work: @escaping () -> Void) -> LoopTimer {
        add(interval.nanoseconds, interval: max(1, interval.nanoseconds), work)
    }

    private func add(_ delay: Int64, interval: Int64?, _ work: @escaping () -> Void) -> LoopTimer {
        preconditionCurrent()
        // the turn's clock may be old by now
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

    /// Ends the process when the caller does not run on this loop: it would touch what is not protected.
    public func preconditionCurrent() {
        precondition(isCurrent, "called on another thread than that of the event loop")
    }

    private func wake() {
        guard !isManual else { return }
        _ = eventfd_write(bell, 1)
    }

    // MARK: - Tasks

    /// Runs a part of a task in a later turn.
    public func enqueue(_ job: consuming ExecutorJob) { post(.task(UnownedJob(job))) }

    /// This loop as the executor of an actor.
    public func asUnownedSerialExecutor() -> UnownedSerialExecutor {
        unsafe UnownedSerialExecutor(ordinary: self)
    }

    /// Ends the process unless the caller runs on this loop.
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
    /// Whole nanoseconds, as far as they fit.
    var nanoseconds: Int64 {
        let (seconds, attoseconds) = components
        let (scaled, isTooLong) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
        let (sum, isOver) = scaled.addingReportingOverflow(attoseconds / 1_000_000_000)
        return isTooLong || isOver ? (seconds < 0 ? .min : .max / 2) : min(sum, .max / 2)
    }
}
