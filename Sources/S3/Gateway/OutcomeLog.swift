import BucketMessages
import Model

/// Decides which failures of one kind of request still stand, and which successes have disproved.
///
/// Only successes in the same bucket count. One is enough after an outage. If failures and
/// successes have alternated, it takes a run that is clearly longer than the last one.
struct OutcomeLog {
    /// The most buckets whose failures are remembered.
    static let bucketLimit = 64
    /// How long a failure is remembered.
    static let memory = Duration.seconds(300)
    /// The longest pause between two failures of one series.
    static let seriesPause = Duration.seconds(60)

    private struct Series {
        var count = 0
        var status = 0
        var last: ContinuousClock.Instant
        /// The successes since the last failure, and the number that disproves the series.
        var successes = 0
        var needed = 1

        var stands: Bool { successes < needed }
    }

    private var series: [BucketName: Series] = [:]
    /// When each request that has no response yet began, and when it is overdue, by its ticket.
    private var open: [UInt64: Range<ContinuousClock.Instant>] = [:]
    private var lastTicket: UInt64 = 0
    private var lastSuccess: ContinuousClock.Instant?
    private(set) var revision: UInt64 = 0

    /// Notes a request that should have a response within `time`, and returns its ticket for ``end(_:)``.
    mutating func begin(expectedIn time: Range<ContinuousClock.Instant>) -> UInt64 {
        lastTicket &+= 1
        open[lastTicket] = time
        return lastTicket
    }

    mutating func end(_ ticket: UInt64) { open[ticket] = nil }

    /// Returns the wait of the oldest overdue request, which shows a hang before any request fails.
    func wait(at now: ContinuousClock.Instant) -> Duration? {
        open.values.filter { time in
            time.upperBound < now && lastSuccess.map { $0 < time.lowerBound } != false
        }.map { now - $0.lowerBound }.max()
    }

    /// Takes a response's status; a client's own mistake, or a missing feature, proves nothing.
    mutating func note(
        _ status: Int, in bucket: BucketName, since start: ContinuousClock.Instant,
        at now: @autoclosure () -> ContinuousClock.Instant
    ) {
        if status < 300 {
            lastSuccess = max(lastSuccess ?? start, start)
            if !series.isEmpty { noteSuccess(in: bucket, since: start) }
        } else if status >= 500, status != 501 {
            noteFailure(status, in: bucket, at: now())
        }
    }

    private mutating func noteSuccess(in bucket: BucketName, since start: ContinuousClock.Instant) {
        guard var known = series[bucket] else { return }
        known.successes += 1
        let hasEnded = start - known.last > Self.seriesPause
        if known.successes == known.needed || (hasEnded && known.stands) { revision &+= 1 }
        series[bucket] = hasEnded ? nil : known
    }

    private mutating func noteFailure(
        _ status: Int, in bucket: BucketName, at now: ContinuousClock.Instant
    ) {
        var known = series[bucket] ?? Series(last: now)
        if now - known.last > Self.seriesPause { known = Series(last: now) }
        known.count += 1
        known.status = status
        known.last = now
        known.needed = 1 + 3 * known.successes
        known.successes = 0
        series[bucket] = known
        revision &+= 1
        guard series.count > Self.bucketLimit,
            let oldest = series.min(by: { $0.value.last < $1.value.last })
        else { return }
        series[oldest.key] = nil
    }

    func summary(at now: ContinuousClock.Instant) -> GatewayReport.Outcomes {
        let standing = series.filter { $0.value.stands && now - $0.value.last < Self.memory }
            .sorted { $0.value.last > $1.value.last }
        var outcomes = GatewayReport.Outcomes(
            secondsSinceSuccess: lastSuccess.map { (now - $0) / .seconds(1) },
            failures: standing.prefix(GatewayReport.listLimit).map { bucket, series in
                GatewayReport.Failures(
                    bucket: bucket.description, count: series.count, status: series.status,
                    secondsSinceLast: (now - series.last) / .seconds(1))
            })
        outcomes.secondsWaiting = wait(at: now).map { $0 / .seconds(1) }
        return outcomes
    }
}
