internal import Dispatch
internal import Synchronization

/// Asynchronous work of a command.
enum Work {
    /// Runs `body` and waits for its end; for the thread a command runs on.
    static func run<Value: Sendable>(
        _ body: @escaping @Sendable () async throws(CommandFailure) -> Value
    ) throws(CommandFailure) -> Value {
        let done = DispatchSemaphore(value: 0)
        let outcome = Mutex<Result<Value, CommandFailure>?>(nil)
        // a plain task could wait for this very thread
        Task.detached {
            let result: Result<Value, CommandFailure>
            do throws(CommandFailure) {
                result = .success(try await body())
            } catch {
                result = .failure(error)
            }
            outcome.withLock { $0 = result }
            done.signal()
        }
        done.wait()
        guard let result = outcome.withLock({ $0 }) else {
            preconditionFailure("the outcome is set before the semaphore is signalled")
        }
        return try result.get()
    }
}
