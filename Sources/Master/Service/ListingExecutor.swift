import Platform

/// The executor for work that scans all volumes: listings, reports, pages and metrics.
///
/// Such work would delay assigns on an event loop, and heartbeats and jobs on the global executor.
/// Each task takes its topology snapshot only once it runs.
final class ListingExecutor: TaskExecutor {
    static let shared = ListingExecutor()

    /// Two threads, so that one long listing does not delay a health check.
    private let pool = WorkerPool(name: "master-list", count: 2)

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        pool.submit { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }

    static func run<R: Sendable>(_ body: @escaping @Sendable () -> R) async -> R {
        await Task(executorPreference: shared) { body() }.value
    }
}
