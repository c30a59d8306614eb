import CRuntime
import Glibc
import Platform

/// A child process that has not been reaped, and whose end a hung disk may hold up for good.
///
/// The kernel reports an end only when the last thread has gone, which one that is stuck in a disk
/// does not. The others go at once, and no thread runs the program's code again.
struct ChildProcess: Sendable {
    /// How long the last threads get; an ordinary end must release its locks before the next start.
    private static let endTime = Duration.seconds(2)
    /// The positions of some fields of `/proc/<pid>/stat`, counted from the state.
    private static let parentField = 1
    private static let exitField = 49

    let pid: pid_t

    /// Whether the process has exited or was killed, even if a thread of it is left.
    var isEnding: Bool { statusOfMainThread != nil }

    /// The exit code or negated signal, once the main thread has ended, which it does only with all others.
    private var statusOfMainThread: CInt? {
        guard let line = StreamedFile.text("/proc/\(pid)/stat"),
            let fields = line.split(separator: ")").last?.split(whereSeparator: \.isWhitespace),
            fields.count > Self.exitField, fields[0] == "Z",
            pid_t(fields[Self.parentField]) == getpid(), let status = CInt(fields[Self.exitField])
        else { return nil }
        let signal = status & 0x7f
        return signal == 0 ? status >> 8 : -signal
    }

    /// Blocks until the process has ended or is stuck in its end; `status` is its exit code or negated signal.
    func awaitEnd() -> (status: CInt, isStuck: Bool) {
        var deadline: ContinuousClock.Instant?
        var status: CInt = 0
        while unsafe !weed_child_has_ended(pid, &status) {
            if let known = statusOfMainThread {
                let end = deadline ?? .now + Self.endTime
                if ContinuousClock.now >= end { return (known, true) }
                deadline = end
            }
            usleep(5000)
        }
        return (status, false)
    }

    /// Releases the pid now, or as soon as the last thread has ended; call it after ``awaitEnd()``.
    func reap() {
        guard waitpid(pid, nil, WNOHANG) == 0 else { return }
        _ = SystemThread.detachIfPossible(name: "reaper") { _ = waitpid(pid, nil, 0) }
    }
}
