import Glibc
import Synchronization

/// A pool of threads has been shut down and takes no more jobs.
public struct PoolStopped: Error, Sendable, CustomStringConvertible {
    /// The failure of a job that came too late.
    public init() {}
    /// `the server is stopping`.
    public var description: String { "the server is stopping" }
}

/// A few threads that run jobs in the order they came.
///
/// For work that blocks.
///
/// The caller bounds the number of jobs: the engine queues at most one per volume.
public final class WorkerPool: Sendable {
    private let shared: SharedQueue
    private let threads: Mutex<[SystemThread.Handle]>
    private let isInline: Bool

    /// Starts `count` threads named `name`.
    ///
    /// With none, jobs run at once on the caller's thread: a simulation is repeatable that way.
    public init(name: String, count: Int) {
        isInline = count == 0
        shared = SharedQueue()
        var started: [SystemThread.Handle] = []
        for index in 0..<count {
            started.append(
                SystemThread.start(name: "\(name)-\(index)") { [shared] in
                    while let job = shared.pop() { job() }
                })
        }
        threads = Mutex(started)
    }

    /// Queues a job.
    ///
    /// After ``shutdown()`` it runs on the caller's thread, so that nothing is forgotten.
    public func submit(_ job: @escaping @Sendable () -> Void) {
        if isInline || !shared.push(job) { job() }
    }

    /// Queues a job, unless the pool has been shut down: then it is let go of and `false` returned.
    public func offer(_ job: @escaping @Sendable () -> Void) -> Bool {
        if isInline {
            job()
            return true
        }
        return shared.push(job)
    }

    /// Runs a job on a thread of the pool and waits for what it gives.
    ///
    /// Throws ``PoolStopped`` after ``shutdown()``.
    public func run<R: Sendable>(_ job: @escaping @Sendable () throws -> R) async throws -> R {
        try await withCheckedThrowingContinuation { continuation in
            let isTaken = offer { continuation.resume(with: Result { try job() }) }
            if !isTaken { continuation.resume(throwing: PoolStopped()) }
        }
    }

    /// Runs what is queued, then ends the threads.
    ///
    /// Blocks until they are gone.
    public func shutdown() {
        shared.stop()
        let ending = threads.withLock { threads in
            defer { threads = [] }
            return threads
        }
        for thread in ending { thread.join() }
    }

    deinit { shared.stop() }
}

/// The queue of a pool: a list under a POSIX mutex, with a condition to wait on.
@safe private final class SharedQueue: @unchecked Sendable {
    // `@unchecked`: every stored property below is touched only with `mutex` held.
    private let mutex: UnsafeMutablePointer<pthread_mutex_t>
    private let condition: UnsafeMutablePointer<pthread_cond_t>
    private var jobs: [@Sendable () -> Void] = []
    private var next = 0
    private var stopped = false

    init() {
        unsafe mutex = .allocate(capacity: 1)
        unsafe condition = .allocate(capacity: 1)
        unsafe pthread_mutex_init(mutex, nil)
        unsafe pthread_cond_init(condition, nil)
    }

    deinit {
        unsafe pthread_cond_destroy(condition)
        unsafe pthread_mutex_destroy(mutex)
        unsafe condition.deallocate()
        unsafe mutex.deallocate()
    }

    func push(_ job: @escaping @Sendable () -> Void) -> Bool {
        unsafe pthread_mutex_lock(mutex)
        let isTaken = !stopped
        if isTaken { jobs.append(job) }
        unsafe pthread_mutex_unlock(mutex)
        // without the lock, or whoever wakes would sleep again for it
        unsafe pthread_cond_signal(condition)
        return isTaken
    }

    func pop() -> (@Sendable () -> Void)? {
        unsafe pthread_mutex_lock(mutex)
        defer { unsafe pthread_mutex_unlock(mutex) }
        while next == jobs.count {
            if stopped { return nil }
            jobs.removeAll(keepingCapacity: true)
            next = 0
            unsafe pthread_cond_wait(condition, mutex)
        }
        let job = jobs[next]
        // what a job holds goes when it is done, not when the queue runs empty
        jobs[next] = {}
        next += 1
        // a queue that never runs empty must not keep what it has done
        if next > 1024, next * 2 > jobs.count {
            jobs.removeFirst(next)
            next = 0
        }
        return job
    }

    func stop() {
        unsafe pthread_mutex_lock(mutex)
        stopped = true
        unsafe pthread_cond_broadcast(condition)
        unsafe pthread_mutex_unlock(mutex)
    }
}
