import CPosix
import Glibc

/// POSIX threads outside Swift's cooperative pool, for blocking work and event loops.
package enum SystemThread {
    /// A thread that has not been joined yet.
    package struct Handle: Sendable {
        fileprivate let thread: pthread_t

        /// Blocks until the thread exits; call it at most once.
        package func join() { pthread_join(thread, nil) }

        /// Lets the system free the thread's stack when it ends, in place of ``join()``.
        func detach() { pthread_detach(thread) }
    }

    /// Starts a thread with signals blocked; `name` is truncated to 15 bytes.
    ///
    /// If the system refuses a thread for ten seconds, the process exits with a message.
    package static func start(name: String, _ body: @escaping @Sendable () -> Void) -> Handle {
        while true {
            let (thread, result) = create(name: name, body)
            if result == 0 { return Handle(thread: thread) }
            Shortage.noteMissingThread(canGoOn: false)
            usleep(100_000)
        }
    }

    /// Like ``start(name:_:)``, but returns `nil` if no thread can be created.
    static func startIfPossible(name: String, _ body: @escaping @Sendable () -> Void) -> Handle? {
        let (thread, result) = create(name: name, body)
        if result == 0 { return Handle(thread: thread) }
        Shortage.noteMissingThread(canGoOn: true)
        return nil
    }

    /// Starts a detached thread; returns `false` if no thread can be created.
    package static func detachIfPossible(
        name: String, _ body: @escaping @Sendable () -> Void
    ) -> Bool {
        startIfPossible(name: name, body)?.detach() != nil
    }

    /// Runs blocking work on a detached thread or, if none can be created, on the caller's.
    package static func offload(name: String, _ body: @escaping @Sendable () -> Void) {
        if !detachIfPossible(name: name, body) { body() }
    }

    private static func create(
        name: String, _ body: @escaping @Sendable () -> Void
    ) -> (thread: pthread_t, result: CInt) {
        final class Start {
            let name: String
            let body: @Sendable () -> Void
            init(_ name: String, _ body: @escaping @Sendable () -> Void) {
                self.name = name
                self.body = body
            }
        }
        let argument = unsafe Unmanaged.passRetained(Start(name, body)).toOpaque()
        var thread = pthread_t()
        let result = unsafe pthread_create(
            &thread, nil,
            { raw in
                guard let raw = unsafe raw else { return nil }
                let start = unsafe Unmanaged<Start>.fromOpaque(raw).takeRetainedValue()
                unsafe weed_name_thread(start.name)
                weed_block_signals()
                start.body()
                return nil
            }, argument)
        if result != 0 { unsafe Unmanaged<Start>.fromOpaque(argument).release() }
        return (thread, result)
    }

    /// Starts a detached thread.
    package static func detach(name: String, _ body: @escaping @Sendable () -> Void) {
        start(name: name, body).detach()
    }
}
