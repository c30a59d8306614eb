import CRuntime
import Glibc
import Locks
import Log
import Platform

/// Keeps one ``DiskServer`` running, on a thread of its own.
final class DiskSupervisor: Sendable {
    /// What is known about the present child.
    struct Child {
        fileprivate var pid: pid_t
        fileprivate var channel: CInt
        /// The port; `nil` until the child takes requests.
        var port: Int?
        var volumes = 0
        var obstacle: String?
        var hasJoined = false
        var hasLeft = false
        /// The last metrics, and how many have arrived.
        var metrics = (text: "", count: 0)
        fileprivate var failure: String?
        fileprivate var foreign: DiskChannel.ForeignDisk?
    }

    struct State {
        var child: Child?
        var isStopping = false
        /// Whether a child has ever taken requests.
        var hasServed = false
        /// Why even a child without its disk cannot start, or why the last one has not stopped cleanly.
        var failure: String?
    }

    /// The number of failures in a row after which a child leaves its disk alone, and reports why.
    private static let failureLimit = 4
    /// How long a child must run for its next failure to count as a new one.
    private static let stableTime = Duration.seconds(60)
    private static let longestPause = Duration.seconds(8)

    let path: String
    private let assignment: DiskChannel.Assignment
    private let logger: Logger
    private let shared = Mutex(State())
    private let stopped = Semaphore()

    var state: State { shared.withLock { $0 } }

    init(_ path: String, _ assignment: DiskChannel.Assignment, logger: Logger) {
        self.path = path
        self.assignment = assignment
        self.logger = logger
        // The kernel ends a child with the thread that has started it, so this thread outlasts it.
        SystemThread.detach(name: "supervisor") { self.supervise() }
    }

    func send(_ order: DiskChannel.Order) {
        shared.withLock { state in
            guard let child = state.child, child.port != nil else { return }
            DiskChannel.send(order, to: child.channel, waits: false)
        }
    }

    func signal(_ number: CInt) {
        shared.withLock { if let child = $0.child { kill(child.pid, number) } }
    }

    /// Starts no further child, and ends one that is still starting, which has nothing to finish.
    func beginStop() {
        shared.withLock { state in
            state.isStopping = true
            if let child = state.child, child.port == nil { kill(child.pid, SIGKILL) }
        }
        stopped.signal()
    }

    private func supervise() {
        var failures = 0
        var assignment = assignment
        while true {
            let began = ContinuousClock.now
            let (child, status) = run(assignment)
            let reason =
                child.failure
                ?? (status < 0 ? "it got signal \(-status)" : "it exited with \(status)")
            let isFault = status != 0 && status != DiskChannel.restartCode
            guard !state.isStopping else {
                if isFault, child.port != nil, child.obstacle == nil { fail(reason) }
                return shared.withLock { $0.child = nil }
            }
            shared.withLock { $0.child = nil }
            if assignment.obstacle == nil {
                // A disk that has been absent or stable starts with a clean record.
                if child.obstacle != nil || .now - began > Self.stableTime { failures = 0 }
                if child.obstacle == nil || isFault { failures += 1 }
            } else if child.port == nil {
                failures += 1
                if !state.hasServed { fail(reason) }
            }
            if isFault { logger.error("the volume server of \(path) has ended: \(reason)") }
            assignment.foreign = child.foreign ?? assignment.foreign
            let hasRested = assignment.obstacle != nil && !isFault
            assignment.obstacle =
                failures >= Self.failureLimit && !hasRested
                ? assignment.obstacle ?? "its volume server keeps failing: \(reason)" : nil
            let pause = isFault ? Duration.milliseconds(100 << min(failures, 10)) : .zero
            if stopped.wait(min(pause, Self.longestPause)) { return }
        }
    }

    private func fail(_ reason: String) { shared.withLock { $0.failure = reason } }

    /// Runs one child to its end, and returns its exit code or its negated signal.
    private func run(_ assignment: DiskChannel.Assignment) -> (Child, CInt) {
        let words = ["weed", DiskServer.argument, path] + ProcessSetup.arguments
        var child = Child(pid: 0, channel: -1)
        child.pid = unsafe weed_child_spawn(
            words.flatMap(PathText.path), CInt(words.count), &child.channel)
        guard child.pid > 0 else {
            child.failure = "it cannot be started: \(unsafe String(cString: strerror(errno)))"
            return (child, 1)
        }
        DiskChannel.send(assignment, to: child.channel, waits: true)
        shared.withLock { [child] state in
            state.child = child
            if state.isStopping { kill(child.pid, SIGKILL) }
        }
        var channel = DiskChannel(child.channel)
        let process = ChildProcess(pid: child.pid)
        let hasGone = { process.isEnding }
        while let report = channel.receive(DiskChannel.Report.self, hasGone: hasGone) {
            child.apply(report)
            shared.withLock { [child] state in
                state.child = child
                state.hasServed = state.hasServed || child.port != nil
            }
        }
        let (status, isStuck) = process.awaitEnd()
        // Nobody may use the pid or the descriptor once the system can give them to another.
        shared.withLock { [child] state in
            state.child?.port = nil
            state.child?.pid = .max
            close(child.channel)
        }
        process.reap()
        if isStuck {
            logger.warning(
                "process \(child.pid) is stuck in the disk of \(path); it serves nothing, and ends "
                    + "when that disk responds")
        }
        return (child, status)
    }
}

extension DiskSupervisor.Child {
    fileprivate mutating func apply(_ report: DiskChannel.Report) {
        switch report {
        case .serving(let port, let volumes, let obstacle):
            self.port = port
            self.volumes = volumes
            self.obstacle = obstacle
        case .joined: hasJoined = true
        case .foreign(let disk): foreign = disk
        case .left: hasLeft = true
        case .metrics(let text): metrics = (text, metrics.count + 1)
        case .failed(let reason): failure = reason
        }
    }
}
