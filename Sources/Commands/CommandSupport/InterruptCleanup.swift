internal import Dispatch
internal import Glibc
internal import Platform

/// Removes a command's temporary files when SIGINT, SIGTERM or SIGHUP ends it.
package enum InterruptCleanup {
    /// Starts handling the signals.
    ///
    /// Call this before starting any thread, so that all threads inherit the signal mask.
    /// `beforeExit` runs on another thread, while the command still does.
    package static func install(beforeExit: @escaping @Sendable () -> Void = {}) {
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
        DispatchQueue(label: "weed.interrupt").async { [signals] in
            var (signals, received) = (signals, CInt(0))
            while unsafe sigwait(&signals, &received) != 0 {}
            beforeExit()
            TemporaryFiles.removeAll {
                // Raise the signal again, so that the parent sees it as the cause of the exit.
                unsafe pthread_sigmask(SIG_UNBLOCK, &signals, nil)
                raise(received)
            }
        }
    }
}
