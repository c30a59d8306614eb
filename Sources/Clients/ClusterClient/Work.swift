import Dispatch
import Locks

/// Runs asynchronous code from a synchronous command.
package enum Work {
    /// The runtime opens descriptors for its first timer, and traps if by then there are none.
    private static let firstTimer = Task.detached { try await Task.sleep(for: .seconds(1)) }

    /// Runs `body`, and blocks the command's thread until it finishes.
    package static func run<Value: Sendable>(
        _ body: @escaping @Sendable () async throws(ClientFailure) -> Value
    ) throws(ClientFailure) -> Value {
        _ = firstTimer
        let done = DispatchSemaphore(value: 0)
        let outcome = Mutex<Result<Value, ClientFailure>?>(nil)
        // A task that is not detached might need the thread that is blocked here.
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
