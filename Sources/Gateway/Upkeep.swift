import BucketMessages
package import Buckets
package import Log
import Model

/// Schedules a gateway's work in the background, whose tasks must run on the link's loop.
package struct Upkeep: Sendable {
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

    /// Applies each bucket's lifecycle rules once a day and after a change, until the task is cancelled.
    package func expire() async {
        var done: [BucketName: (midnight: UInt64, version: UInt64)] = [:]
        var pause = min(period, .seconds(60))
        while (try? await cluster.sleep(exchange(&pause, with: period))) != nil {
            let midnight = cluster.wallClock / 86_400_000 * 86_400
            done = done.filter { $0.value.midnight == midnight }
            for name in (try? await BucketLife.all(cluster)) ?? [] {
                await attempt(name, "checked for expired objects") {
                    let bucket = Bucket(name, cluster, cache)
                    let stored = try await BucketConfiguration(of: bucket)
                    guard let rules = stored[.lifecycle], done[name]?.version != stored.version
                    else { return }
                    var isDone = true
                    for expiry in try LifecycleRules(rules).expiries {
                        let counts = try await expiry.apply(
                            to: bucket, at: midnight, version: stored.version)
                        isDone = isDone && counts.postponed == 0
                        guard counts != (0, 0) else { continue }
                        let metadata = [
                            "bucket": "\(name)", "removed": "\(counts.removed)",
                            "postponed": "\(counts.postponed)",
                        ]
                        logger.info("lifecycle rule applied", metadata: metadata)
                    }
                    if isDone { done[name] = (midnight, stored.version) }
                }
            }
        }
    }

    /// How often the gateway looks for work.
    private var period: Duration {
        interval > .zero ? min(interval, .seconds(3600)) : .seconds(3600)
    }

    /// Sweeps the buckets that are due, with one wait for many of them, until the task is cancelled.
    package func sweep() async {
        while interval > .zero, (try? await cluster.sleep(period)) != nil {
            var sweeps: [Sweep] = []
            var noted = 0
            for name in (try? await BucketLife.all(cluster)) ?? [] where noted < Self.notedLimit {
                await attempt(name, "swept") {
                    let bucket = Bucket(name, cluster, cache)
                    guard try await Sweep.claim(bucket, every: interval) else { return }
                    sweeps.append(try await Sweep(bucket))
                    noted += sweeps[sweeps.count - 1].unusedCount
                }
            }
            for sweep in sweeps {
                await attempt(sweep.bucket.name, "swept") {
                    let count = try await sweep.finish(isForced: false)
                    logger.info(
                        "bucket swept",
                        metadata: ["bucket": "\(sweep.bucket.name)", "deleted": "\(count)"])
                }
            }
        }
    }

    private func attempt(_ name: BucketName, _ verb: String, _ step: () async throws -> Void) async
    {
        do {
            try Task.checkCancellation()
            try await step()
        } catch {
            guard !Task.isCancelled, ![.standby, .noBucket].contains((error as? BucketError)?.kind)
            else { return }
            logger.warning("bucket \(name) was not \(verb): \(error)")
        }
    }
}
