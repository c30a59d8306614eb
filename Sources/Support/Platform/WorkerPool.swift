import CPosix
import Glibc

/// A pool of threads has been shut down and takes no more jobs.
public struct PoolStopped: Error, Sendable, CustomStringConvertible {
    /// Creates the error.
    public init() {}
    /// The message for clients.
    public var description: String { "the server is stopping" }
}

/// A retryable refusal of a job, because the pool's queue is full or its disk has stalled.
package struct PoolBusy: Error, Sendable, CustomStringConvertible {
    package let description: String
}

/// A thread pool that runs blocking jobs in FIFO order.
///
/// The queue is unbounded by default, so callers must limit the number of jobs that they submit.
public final class WorkerPool: Sendable {
    private let shared: SharedQueue
    private let isInline: Bool

    /// Starts `count` threads named `name`.
    ///
    /// If `count` is 0, jobs run inline on the caller's thread, which makes simulations
    /// deterministic.
    public init(name: String, count: Int) {
        isInline = count == 0
        shared = SharedQueue(
            name: name, threads: count...count, waitingLimit: .max, defersSlowCloses: false)
    }

    /// Creates a pool that starts with one thread, and grows on demand to `count` threads.
    ///
    /// ``schedule(_:)`` and ``run(_:)`` refuse a job if `waitingLimit` jobs are already queued.
    /// With `defersSlowCloses`, the threads leave such closes to ``SlowClose``.
    package init(
        name: String, upTo count: Int, waitingLimit: Int = .max, defersSlowCloses: Bool = false
    ) {
        isInline = false
        shared = SharedQueue(
            name: name, threads: 1...max(1, count), waitingLimit: waitingLimit,
            defersSlowCloses: defersSlowCloses)
    }

    /// Queues a job.
    ///
    /// After ``shutdown()`` the job runs on the caller's thread, so it is never dropped.
    public func submit(_ job: @escaping @Sendable () -> Void) {
        if !offer(job) { job() }
    }

    /// Queues a job; after ``shutdown()``, drops it and returns `false`.
    public func offer(_ job: @escaping @Sendable () -> Void) -> Bool {
        if isInline {
            job()
            return true
        }
        return shared.push(.certain(job)) == nil
    }

    /// Queues a job that may be refused.
    ///
    /// `job` is called exactly once. An accepted job runs on a pool thread, with `nil` as its
    /// argument. A refused job is called on any thread with ``PoolStopped`` or ``PoolBusy``, and
    /// must not block.
    package func schedule(_ job: @escaping @Sendable ((any Error)?) -> Void) {
        guard !isInline else { return job(nil) }
        if let refusal = shared.push(.refusable(job)) { job(refusal) }
    }

    /// Refuses queued and future jobs of ``schedule(_:)`` until called again with `nil`.
    package func refuseJobs(_ reason: String?) {
        for job in shared.refuse(reason) { job(PoolBusy(description: reason ?? "")) }
    }

    /// The number of queued jobs, and the total number of jobs refused so far.
    package var load: (waiting: Int, refused: Int) { shared.load }

    /// Whether a job is waiting for a thread, so that a long job should let it take a turn.
    package var isContended: Bool { shared.isContended }

    /// Runs a job on the pool and returns its result.
    ///
    /// Throws ``PoolStopped`` after ``shutdown()``, and `PoolBusy` if the pool refuses the job.
    public func run<R: Sendable>(_ job: @escaping @Sendable () throws -> R) async throws -> R {
        try await withCheckedThrowingContinuation { continuation in
            schedule { refusal in
                if let refusal { return continuation.resume(throwing: refusal) }
                continuation.resume(with: Result { try job() })
            }
        }
    }

    /// Runs the queued jobs, and blocks until all threads have exited.
    public func shutdown() {
        for thread in shared.stop() { thread.join() }
    }

    deinit {
        // A job may drop the last reference, so the pool cannot wait for its threads here.
        for thread in shared.stop() { thread.detach() }
    }
}

/// The queue of a pool: a list under a POSIX mutex, with a condition to wait on.
@safe private final class SharedQueue: @unchecked Sendable {
    // `@unchecked`: every variable below is touched only with `mutex` held.
    enum Job {
        case certain(@Sendable () -> Void)
        case refusable(@Sendable ((any Error)?) -> Void)
    }

    private let mutex: UnsafeMutablePointer<pthread_mutex_t>
    private let condition: UnsafeMutablePointer<pthread_cond_t>
    private let name: String
    private let threadLimit: Int
    private let waitingLimit: Int
    private let defersSlowCloses: Bool
    private var threads: [SystemThread.Handle] = []
    /// Threads that are not running a job.
    private var idle = 0
    private var jobs: [Job?] = []
    private var next = 0
    private var stopped = false
    private var refusal: String?
    private var refused = 0

    init(name: String, threads count: ClosedRange<Int>, waitingLimit: Int, defersSlowCloses: Bool) {
        unsafe mutex = .allocate(capacity: 1)
        unsafe condition = .allocate(capacity: 1)
        self.name = name
        threadLimit = count.upperBound
        self.waitingLimit = waitingLimit
        self.defersSlowCloses = defersSlowCloses
        unsafe pthread_mutex_init(mutex, nil)
        unsafe pthread_cond_init(condition, nil)
        locked {
            idle = count.lowerBound
            threads = (0..<idle).map { SystemThread.start(name: "\(name)-\($0)") { self.work() } }
        }
    }

    deinit {
        unsafe pthread_cond_destroy(condition)
        unsafe pthread_mutex_destroy(mutex)
        unsafe condition.deallocate()
        unsafe mutex.deallocate()
    }

    private func locked<R>(_ body: () -> R) -> R {
        unsafe pthread_mutex_lock(mutex)
        defer { unsafe pthread_mutex_unlock(mutex) }
        return body()
    }

    var load: (waiting: Int, refused: Int) { locked { (jobs.count - next, refused) } }

    var isContended: Bool { locked { !stopped && jobs.count - next > idle } }

    /// Queues a job, or returns the reason for refusing it.
    func push(_ job: Job) -> (any Error)? {
        let error = locked { () -> (any Error)? in
            guard !stopped else { return PoolStopped() }
            if case .refusable = job, refusal != nil || jobs.count - next >= waitingLimit {
                refused += 1
                return PoolBusy(
                    description: refusal
                        ?? "\(waitingLimit) requests are waiting for the same disk, try again")
            }
            jobs.append(job)
            if jobs.count - next > idle, threads.count < threadLimit,
                let thread = SystemThread.startIfPossible(
                    name: "\(name)-\(threads.count)", { self.work() })
            {
                threads.append(thread)
                idle += 1
            }
            return nil
        }
        // Signal after unlocking, so that the woken thread does not block on the mutex.
        unsafe pthread_cond_signal(condition)
        return error
    }

    private func work() {
        if defersSlowCloses { weed_mark_request_thread() }
        var hasWorked = false
        while let job = pop(hasWorked: hasWorked) {
            switch job {
            case .certain(let run): run()
            case .refusable(let run): run(nil)
            }
            hasWorked = true
        }
    }

    private func pop(hasWorked: Bool) -> Job? {
        locked {
            if hasWorked { idle += 1 }
            while next == jobs.count {
                if stopped { return nil }
                jobs.removeAll(keepingCapacity: true)
                next = 0
                unsafe pthread_cond_wait(condition, mutex)
            }
            // Clear the slot, so that the job's captures are released as soon as it finishes.
            let job = jobs[next].take()
            next += 1
            idle -= 1
            // Drop consumed slots, or a queue that never empties would grow without bound.
            if next > 1024, next * 2 > jobs.count {
                jobs.removeFirst(next)
                next = 0
            }
            return job
        }
    }

    /// Starts refusing jobs for `reason`, and removes and returns the queued refusable jobs.
    ///
    /// If `reason` is `nil`, the queue accepts jobs again and nothing is removed.
    func refuse(_ reason: String?) -> [@Sendable ((any Error)?) -> Void] {
        locked {
            refusal = reason
            guard reason != nil else { return [] }
            var taken: [@Sendable ((any Error)?) -> Void] = []
            var kept: [Job?] = []
            for job in jobs[next...] {
                if case .refusable(let run)? = job { taken.append(run) } else { kept.append(job) }
            }
            jobs = kept
            next = 0
            refused += taken.count
            return taken
        }
    }

    /// Tells the threads to exit once the queue is empty, and returns their handles.
    func stop() -> [SystemThread.Handle] {
        locked {
            stopped = true
            unsafe pthread_cond_broadcast(condition)
            defer { threads = [] }
            return threads
        }
    }
}
