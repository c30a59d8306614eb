internal import Glibc
internal import Platform
internal import Synchronization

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

/// A POSIX semaphore.
@safe package final class Semaphore: @unchecked Sendable {
    // `@unchecked`: a POSIX semaphore may be used by any thread; the pointer never changes.
    private let raw: UnsafeMutablePointer<sem_t>

    package init() {
        unsafe raw = .allocate(capacity: 1)
        unsafe sem_init(raw, 0, 0)
    }

    deinit {
        unsafe sem_destroy(raw)
        unsafe raw.deallocate()
    }

    package func signal() { unsafe sem_post(raw) }

    func wait() {
        while unsafe sem_wait(raw) != 0 {}
    }

    /// Blocks for at most `limit`, and returns whether the semaphore was signaled.
    package func wait(_ limit: Duration) -> Bool {
        let (seconds, attoseconds) = (.nanoseconds(WallClock.nanoseconds) + limit).components
        var deadline = timespec(tv_sec: Int(seconds), tv_nsec: Int(attoseconds / 1_000_000_000))
        while unsafe sem_timedwait(raw, &deadline) != 0 {
            guard errno == EINTR else { return false }
        }
        return true
    }
}
