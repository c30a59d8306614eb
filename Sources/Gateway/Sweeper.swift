import BucketMessages
package import Buckets
package import Log
import Model

/// Sweeps the buckets that are due, one at a time, but with one wait for many of them.
package struct Sweeper: Sendable {
    /// The number of noted files after which further buckets wait for the next round.
    private static let notedLimit = 1 << 22

    private let cluster: ClusterLink.OnLoop
    private let cache: BucketCache
    private let interval: Duration
    private let logger: Logger

    package init(
        _ cluster: ClusterLink.OnLoop, _ cache: BucketCache, interval: Duration, logger: Logger
    ) {
        self.cluster = cluster
        self.cache = cache
        self.interval = interval
        self.logger = logger
    }

    /// Runs until the task, which must be on the link's loop, is cancelled.
    package func run() async {
        while (try? await cluster.sleep(min(interval, .seconds(3600)))) != nil {
            var sweeps: [Sweep] = []
            var noted = 0
            for name in (try? await BucketLife.all(cluster)) ?? [] where noted < Self.notedLimit {
                await attempt(name) {
                    let bucket = Bucket(name, cluster, cache)
                    guard try await Sweep.claim(bucket, every: interval) else { return }
                    sweeps.append(try await Sweep(bucket))
                    noted += sweeps[sweeps.count - 1].unusedCount
                }
            }
            for sweep in sweeps {
                await attempt(sweep.bucket.name) {
                    let count = try await sweep.finish(isForced: false)
                    logger.info(
                        "bucket swept",
                        metadata: ["bucket": "\(sweep.bucket.name)", "deleted": "\(count)"])
                }
            }
        }
    }

    private func attempt(_ name: BucketName, _ step: () async throws -> Void) async {
        do {
            try Task.checkCancellation()
            try await step()
        } catch {
            guard !Task.isCancelled, ![.standby, .noBucket].contains((error as? BucketError)?.kind)
            else { return }
            logger.warning("bucket \(name) was not swept: \(error)")
        }
    }
}
