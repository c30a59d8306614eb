import Glibc
import Locks

/// Writes a server's log on a thread of its own, so that a blocked log cannot block the server.
///
/// A caller normally waits until its line is written, so that no line is lost if the process dies.
/// Once a line has taken longer than `patience`, nobody waits until the queue has drained. Lines
/// that do not fit into the queue are dropped and counted.
package final class LogQueue: Sendable {
    private struct State {
        /// The total bytes that were queued.
        var queued = 0
        /// How many of the queued bytes have been written.
        var written = 0
        var dropped = 0
        var isBlocked = false
    }

    private static let installed = Mutex<LogQueue?>(nil)

    private let state = Mutex(State())
    private let writer = WorkerPool(name: "log", count: 1)
    private let output: @Sendable ([UInt8]) -> Void
    private let patience: Duration
    private let capacity: Int
    private let reportDrops: @Sendable (Int) -> Void

    /// Creates a queue that passes the number of lost lines to `reportDrops` once it has drained.
    ///
    /// `output` runs on the queue's thread, and may block.
    package init(
        patience: Duration = .milliseconds(250), capacity: Int = 1 << 20,
        output: @escaping @Sendable ([UInt8]) -> Void,
        reportDrops: @escaping @Sendable (Int) -> Void
    ) {
        self.output = output
        self.patience = patience
        self.capacity = capacity
        self.reportDrops = reportDrops
    }

    /// The queue of standard error, or `nil` if the process writes to it directly.
    package static var standardError: LogQueue? { installed.withLock { $0 } }

    /// Creates ``standardError``; at exit, its remaining lines get one second.
    package static func install(reportDrops: @escaping @Sendable (Int) -> Void) {
        let queue = LogQueue(
            output: { _ = Descriptor.writeAll($0, to: STDERR_FILENO) }, reportDrops: reportDrops)
        installed.withLock { $0 = queue }
        atexit { LogQueue.standardError?.flush(within: .seconds(1)) }
    }

    /// Queues one or `count` lines, or drops them and returns `false` if the queue is full.
    @discardableResult
    package func write(_ line: [UInt8], count: Int = 1) -> Bool {
        let end = state.withLock { state -> Int? in
            let backlog = state.queued - state.written
            guard backlog == 0 || backlog + line.count <= capacity else {
                state.dropped += count
                return nil
            }
            state.queued += line.count
            writer.submit { self.put(line) }
            return state.isBlocked ? 0 : state.queued
        }
        guard let end else { return false }
        guard end > 0, patience > .zero else { return true }
        wait(within: patience) { $0.written >= end || $0.isBlocked }
        state.withLock { if $0.written < end { $0.isBlocked = true } }
        return true
    }

    /// Runs `work` on the queue's thread, after the lines that are queued.
    package func submit(_ work: @escaping @Sendable () -> Void) { writer.submit(work) }

    /// Waits until the queued lines are written, for at most `limit`.
    package func flush(within limit: Duration) { wait(within: limit) { $0.written == $0.queued } }

    private func wait(within limit: Duration, until isDone: (State) -> Bool) {
        let deadline = ContinuousClock.now + limit
        while !isDone(state.withLock { $0 }), .now < deadline { usleep(20) }
    }

    private func put(_ line: [UInt8]) {
        output(line)
        let lost = state.withLock { state in
            state.written += line.count
            guard state.written == state.queued else { return 0 }
            // The report comes back as a line, and this thread must not wait for itself.
            state.isBlocked = state.dropped > 0
            return exchange(&state.dropped, with: 0)
        }
        if lost > 0 { reportDrops(lost) }
    }
}
