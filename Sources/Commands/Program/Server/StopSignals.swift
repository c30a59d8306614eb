import CommandSupport
import Dispatch
import Glibc
import Log
import Locks

/// Handles a server's signals.
///
/// The first SIGTERM or SIGINT requests a graceful stop, and the second exits immediately. SIGHUP
/// requests a reload and never exits, even when it comes from a closed terminal.
///
/// The signals are blocked in all threads and received by a dedicated one, so the second signal
/// works even if everything else is stuck.
final class StopSignals: Sendable {
    private struct State {
        var received = 0
        var onFirst: (@Sendable (CInt) -> Void)?
        var onReload: (@Sendable () -> Void)?
    }
    private let state = Mutex(State())
    private let queue = DispatchQueue(label: "weed.signals")

    /// Blocks the signals; call this before starting any thread, so that all inherit the mask.
    init() {
        var signals = StopSignals.set
        unsafe pthread_sigmask(SIG_BLOCK, &signals, nil)
        queue.async { self.wait() }
    }

    /// Sets the handler for the first SIGTERM or SIGINT.
    ///
    /// Until a handler is set, either signal ends the process immediately. That is safe, because
    /// nothing is being served yet and the next start redoes any interrupted work.
    func onFirst(_ body: @escaping @Sendable (CInt) -> Void) {
        state.withLock { $0.onFirst = body }
    }

    /// Sets the handler for SIGHUP.
    ///
    /// The signal is ignored until a handler is set.
    func onReload(_ body: @escaping @Sendable () -> Void) {
        state.withLock { $0.onReload = body }
    }

    private func wait() {
        var signals = StopSignals.set
        while true {
            var received: CInt = 0
            guard unsafe sigwait(&signals, &received) == 0 else { continue }
            guard received != SIGHUP else {
                state.withLock { $0.onReload }?()
                continue
            }
            let (count, first) = state.withLock { state in
                state.received += 1
                return (state.received, state.onFirst)
            }
            guard count == 1, let first else {
                let why =
                    count == 1 ? "stopped while starting" : "second signal: exiting immediately"
                Terminal.error("weed: \(why)", .warning)
                _exit(128 + received)
            }
            first(received)
        }
    }

    private static var set: sigset_t {
        var set = sigset_t()
        unsafe sigemptyset(&set)
        unsafe sigaddset(&set, SIGTERM)
        unsafe sigaddset(&set, SIGINT)
        unsafe sigaddset(&set, SIGHUP)
        return set
    }
}
