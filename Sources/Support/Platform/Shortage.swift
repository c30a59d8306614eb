import Glibc
import Locks

/// Names the system's limits in messages, and reports a shortage that has no caller to tell.
package enum Shortage {
    /// How long a process that cannot go on without a new thread waits for one.
    static let threadWait = Duration.seconds(10)
    /// The minimum time between two reports of missing threads.
    private static let reportInterval = Duration.seconds(60)

    private struct State {
        var report: @Sendable (String) -> Void = {
            _ = Descriptor.writeAll(Array("weed: \($0)\n".utf8), to: STDERR_FILENO)
        }
        var lastReport: ContinuousClock.Instant?
        /// When the current series of failures began, and its latest failure.
        var failures: ClosedRange<ContinuousClock.Instant>?
    }
    private static let state = Mutex(State())

    /// Sets where reports go; the default is standard error.
    package static func report(to body: @escaping @Sendable (String) -> Void) {
        state.withLock { $0.report = body }
    }

    /// The number of file descriptors that the process may have open.
    package static var descriptorLimit: Int {
        var limit = rlimit()
        let result = unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        return result == 0 ? Int(clamping: limit.rlim_cur) : .max
    }

    /// Returns the end of an error message that names the limit behind an `errno` value.
    ///
    /// The result is empty if no limit causes that error.
    package static func advice(for code: CInt) -> String {
        switch code {
        case EMFILE:
            "; the limit is \(descriptorLimit) file descriptors (ulimit -n, or LimitNOFILE= in "
                + "systemd)"
        case ENFILE: "; the machine has reached its limit of open files (sysctl fs.file-max)"
        default: ""
        }
    }

    /// Reports that a thread could not be created.
    ///
    /// If the caller has no way to go on without it and keeps trying, the process exits after
    /// `threadWait`.
    package static func noteMissingThread(canGoOn: Bool) {
        let now = ContinuousClock.now
        let (report, isDue, isFinal) = state.withLock { state in
            if !canGoOn {
                let series = state.failures.flatMap { now < $0.upperBound + .seconds(3) ? $0 : nil }
                state.failures = min(now, series?.lowerBound ?? now)...now
            }
            let isDue = state.lastReport.map { now >= $0 + reportInterval } ?? true
            if isDue { state.lastReport = now }
            let isFinal =
                !canGoOn && state.failures.map { now >= $0.lowerBound + threadWait } == true
            return (state.report, isDue, isFinal)
        }
        let cause =
            "cannot start a thread: the limit of processes and threads (ulimit -u, or TasksMax= in "
            + "systemd) or of address space (ulimit -v) is reached"
        if isFinal { exit("\(cause); giving up") }
        if isDue { report("\(cause); \(canGoOn ? "continuing with fewer threads" : "waiting")") }
    }

    /// Reports a shortage that the process cannot survive, and exits with status 1.
    package static func exit(_ message: String) -> Never {
        state.withLock { $0.report }(message)
        _exit(1)
    }
}
