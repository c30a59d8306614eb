import Platform

/// The threads for work that goes through all volumes: listings, reports, pages and metrics.
///
/// On an event loop it would hold up assigns, and on the threads for tasks heartbeats and jobs. It reads a copy of
/// the topology, which it takes when its turn has come.
final class ListingExecutor: TaskExecutor {
    static let shared = ListingExecutor()

    /// Two, so that one long listing does not delay a health check.
    private let pool = WorkerPool(name: "master-list", count: 2)

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        pool.submit { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }

    static func run<R: Sendable>(_ body: @escaping @Sendable () -> R) async -> R {
        await Task(executorPreference: shared) { body() }.value
    }
}
