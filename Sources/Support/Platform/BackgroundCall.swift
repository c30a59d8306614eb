import Locks

/// A blocking call that runs on a thread of its own, so that its caller can work meanwhile.
///
/// Starting a thread costs about as much as copying 200 KB, so this type suits large transfers.
package final class BackgroundCall<Value: Sendable>: Sendable {
    private let result = Mutex<Result<Value, DiskError>?>(nil)
    private let finished = Semaphore()

    /// Starts `body`, or runs it at once if no thread can be created.
    package init(name: String, _ body: @escaping @Sendable () throws(DiskError) -> Value) {
        SystemThread.offload(name: name) { [self] in
            let value = Result(catching: body)
            result.withLock { $0 = value }
            finished.signal()
        }
    }

    /// Waits for the result; only one thread may do so.
    package func wait() throws(DiskError) -> Value {
        while true {
            if let result = result.withLock({ $0 }) { return try result.get() }
            finished.wait()
        }
    }
}
