import BucketMessages
package import Buckets
package import Log
import Model
import Sockets

/// Schedules a gateway's work in the background, whose tasks must run on the link's loop.
package struct Upkeep: Sendable {
    /// The number of noted files after which further buckets wait for the next round.
    private static let notedLimit = 1 << 22
    private static let recordInterval = Duration.seconds(3)
    private static let recallDelay = Duration.seconds(30)

    private let cluster: ClusterLink.OnLoop
    private let cache: BucketCache
    /// The time between two sweeps of a bucket; zero turns sweeps off, but not expiry.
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
        // A bucket is done for the day and the version of its rules for which nothing was postponed.
        var done: [BucketName: (midnight: UInt64, version: UInt64)] = [:]
        // The first pass comes soon, so that a gateway which restarts often still expires objects.
        var pause = min(period, .seconds(60))
        while (try? await cluster.sleep(exchange(&pause, with: period))) != nil {
            // As at AWS, an object expires at the first midnight in UTC after its time.
            let midnight = cluster.wallClock / 86_400_000 * 86_400
            done = done.filter { $0.value.midnight == midnight }
            for name in (try? await BucketLife.all(cluster)) ?? [] {
                await attempt(name, "checked for expired objects") {
                    let bucket = BucketHandle(name, cluster, cache)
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
            // The leader's findings for these buckets may be outdated, and are then corrected.
            let flagged = Set((try? await cluster.ask(LeaderRequest(.report)))?.buckets ?? [])
            for name in (try? await BucketLife.all(cluster)) ?? [] where noted < Self.notedLimit {
                await attempt(name, "swept") {
                    let bucket = BucketHandle(name, cluster, cache)
                    let record = try await report(bucket, isFlagged: flagged.contains("\(name)"))
                    guard try await record.claim(every: interval) else { return }
                    let sweep = try await SweepRecord.watching(bucket) { try await Sweep(bucket) }
                    // A sweep without garbage takes no second census. If it waited for the others, its
                    // end could clear a problem that another gateway has recorded meanwhile.
                    guard sweep.hasGarbage else { return try await finish(sweep) }
                    sweeps.append(sweep)
                    noted += sweep.unusedCount
                }
            }
            for sweep in sweeps {
                await attempt(sweep.bucket.name, "swept") { try await finish(sweep) }
            }
        }
    }

    /// Keeps the buckets' records informed of the deletes that have failed, until the task is cancelled.
    package func recordFailedDeletes() async {
        while (try? await cluster.sleep(Self.recordInterval)) != nil {
            await cache.storeLeftovers(in: cluster)
        }
    }

    private func finish(_ sweep: Sweep) async throws {
        let count = try await sweep.finishAndReport(isForced: false)
        logger.info(
            "bucket swept", metadata: ["bucket": "\(sweep.bucket.name)", "deleted": "\(count)"])
    }

    /// Tells the leader of this gateway, and each new leader all findings, until the task is cancelled.
    package func report(through reporter: StatusReporter) async {
        var term = UInt64?.none
        var recall = Task<Void, Never>?.none
        repeat {
            // The reply's key changes with each election, and a new leader knows no findings.
            guard let reply = await reporter.report(), reply.key != term else { continue }
            term = reply.key
            recall?.cancel()
            recall = cluster.loop.spawn { await recallFindings() }
        } while (try? await cluster.sleep(reporter.pause)) != nil
        recall?.cancel()
    }

    /// Reports on each bucket once, and returns to those that cannot be read yet.
    private func recallFindings() async {
        var pending = [BucketName]?.none
        repeat {
            if pending == nil { pending = try? await BucketLife.all(cluster) }
            guard let names = pending else { continue }
            pending = []
            for name in names where !Task.isCancelled {
                do {
                    _ = try await report(BucketHandle(name, cluster, cache), isFlagged: false)
                } catch {
                    if (error as? BucketError)?.kind != .noBucket { pending?.append(name) }
                }
            }
            if pending == [] { return }
        } while (try? await cluster.sleep(Self.recallDelay)) != nil
    }

    /// Reads a bucket's record, and tells the leader unless neither knows of a finding.
    private func report(_ bucket: BucketHandle, isFlagged: Bool) async throws -> SweepRecord {
        let record = try await SweepRecord(of: bucket)
        let finding = record.finding(every: interval)
        if finding != nil || isFlagged { try await SweepRecord.tell(finding, of: bucket) }
        return record
    }

    /// Runs a step for one bucket, and logs its failure unless that is expected.
    private func attempt(_ name: BucketName, _ verb: String, _ step: () async throws -> Void) async
    {
        do {
            try Task.checkCancellation()
            try await step()
        } catch {
            guard !Task.isCancelled,
                ![.standby, .notCurrent, .noBucket].contains((error as? BucketError)?.kind)
            else { return }
            logger.warning("bucket \(name) was not \(verb): \(error)")
        }
    }
}
