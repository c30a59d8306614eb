internal import Dispatch
internal import Synchronization

/// Asynchronous work of a command.
package enum Work {
    /// Runs `body` and waits for its end; for the thread a command runs on.
    package static func run<Value: Sendable>(
        _ body: @escaping @Sendable () async throws(ClientFailure) -> Value
    ) throws(ClientFailure) -> Value {
        let done = DispatchSemaphore(value: 0)
        let outcome = Mutex<Result<Value, ClientFailure>?>(nil)
        // a plain task could wait for this very thread
        Task.detached {
            let result: Result<Value, ClientFailure>
            do throws(ClientFailure) {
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
