import CPosix
import Glibc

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

    package func wait() {
        while unsafe sem_wait(raw) != 0 {}
    }

    /// Blocks for at most `limit`, and returns whether the semaphore was signaled.
    package func wait(_ limit: Duration) -> Bool {
        unsafe weed_semaphore_wait(raw, Int64(max(0, limit / .nanoseconds(1)))) == 0
    }
}
