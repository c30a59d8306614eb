import Platform
import Locks

/// A value that one thread waits for and another provides.
final class Completion<Value: Sendable>: Sendable {
    private let value = Mutex(Value?.none)
    private let semaphore = Semaphore()

    /// Provides the value; called once.
    func complete(_ result: Value) {
        value.withLock { $0 = result }
        semaphore.signal()
    }

    var result: Value? { value.withLock { $0 } }

    /// Blocks until the value is provided.
    func wait() -> Value {
        while true {
            semaphore.wait()
            if let result = value.withLock({ $0 }) { return result }
        }
    }
}
