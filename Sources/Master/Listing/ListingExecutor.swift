import Platform

/// The executor for work that scans all volumes: listings, reports, pages and metrics.
///
/// On an event loop such work would delay assigns, and on the global executor it would delay
/// heartbeats and jobs. A task takes its topology snapshot when it runs, not when it is queued.
package final class ListingExecutor: TaskExecutor {
    package static let shared = ListingExecutor()

    /// Two threads, so that one long listing does not delay a health check.
    private let pool = WorkerPool(name: "master-list", count: 2)

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        pool.submit { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }

    package static func run<R: Sendable>(_ body: @escaping @Sendable () -> R) async -> R {
        await Task(executorPreference: shared) { body() }.value
    }
}
