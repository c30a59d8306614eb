import Dispatch
import Glibc
import Platform
import Synchronization

/// Removes a command's temporary files when SIGINT, SIGTERM or SIGHUP ends it.
package enum InterruptCleanup {
    /// Starts handling the signals.
    ///
    /// Call this before starting any thread, so that all threads inherit the signal mask.
    /// `beforeExit` runs on another thread, while the command is still running.
    package static func install(beforeExit: @escaping @Sendable () -> Void = {}) {
        let signals = blockSignals()
        DispatchQueue(label: "weed.interrupt").async { [signals] in
            var signals = signals
            var received = CInt(0)
            while unsafe sigwait(&signals, &received) != 0 {}
            beforeExit()
            TemporaryFiles.removeAll {
                // Raise the signal again, so that the parent sees it as the cause of the exit.
                unsafe pthread_sigmask(SIG_UNBLOCK, &signals, nil)
                raise(received)
            }
        }
    }

    /// Runs `body`, and lets it finish if a signal arrives: the signal calls `stop`, and ends the
    /// process afterwards.
    ///
    /// A second signal ends the process at once, unless it comes within a second, because `timeout`
    /// sends two.
    package static func finishing(stop: @escaping @Sendable () -> Void, _ body: () throws -> Void)
        throws
    {
        let signals = blockSignals()
        let first = Atomic<CInt>(0)
        @Sendable func end(by number: CInt) {
            var signals = signals
            unsafe pthread_sigmask(SIG_UNBLOCK, &signals, nil)
            raise(number)
        }
        DispatchQueue(label: "weed.interrupt").async {
            var signals = signals
            var received = CInt(0)
            while unsafe sigwait(&signals, &received) != 0 {}
            first.store(received, ordering: .sequentiallyConsistent)
            stop()
            let ignoredUntil = ContinuousClock.now + .seconds(1)
            while unsafe sigwait(&signals, &received) != 0 || ContinuousClock.now < ignoredUntil {}
            end(by: received)
        }
        let result = Result(catching: body)
        let number = first.load(ordering: .sequentiallyConsistent)
        guard number != 0 else { return try result.get() }
        if case .failure(let error) = result { Terminal.error("weed: \(error)") }
        end(by: number)
    }

    /// Blocks the three signals in this thread, so that `sigwait` receives them, and returns their
    /// set.
    private static func blockSignals() -> sigset_t {
        var signals = sigset_t()
        unsafe sigemptyset(&signals)
        for number in [SIGINT, SIGTERM, SIGHUP] {
            var action = sigaction()
            unsafe sigaction(number, nil, &action)
            // Leave ignored signals alone, such as SIGHUP under `nohup`.
            let isDefault = unsafe action.__sigaction_handler.sa_handler == nil
            if isDefault { unsafe sigaddset(&signals, number) }
        }
        unsafe pthread_sigmask(SIG_BLOCK, &signals, nil)
        return signals
    }
}
