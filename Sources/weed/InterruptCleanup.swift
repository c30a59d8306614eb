internal import Dispatch
internal import Glibc
internal import Platform

/// Removes a command's temporary files when SIGINT, SIGTERM or SIGHUP ends it.
enum InterruptCleanup {
    /// Call it before the first thread starts, so that all threads inherit the blocked signals.
    static func install() {
        var signals = sigset_t()
        unsafe sigemptyset(&signals)
        for number in [SIGINT, SIGTERM, SIGHUP] {
            var action = sigaction()
            unsafe sigaction(number, nil, &action)
            // A command under `nohup` has to go on ignoring its signal.
            let isDefault = unsafe action.__sigaction_handler.sa_handler == nil
            if isDefault { unsafe sigaddset(&signals, number) }
        }
        unsafe pthread_sigmask(SIG_BLOCK, &signals, nil)
        DispatchQueue(label: "weed.interrupt").async { [signals] in
            var (signals, received) = (signals, CInt(0))
            while unsafe sigwait(&signals, &received) != 0 {}
            TemporaryFiles.removeAll {
                // The parent is to see that the signal has ended the process.
                unsafe pthread_sigmask(SIG_UNBLOCK, &signals, nil)
                raise(received)
            }
        }
    }
}
