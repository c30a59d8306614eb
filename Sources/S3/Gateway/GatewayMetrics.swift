import Locks
import Metrics

/// Counts a gateway's requests; no label comes from a client, so clients cannot add series.
final class GatewayMetrics: Sendable {
    private struct Series: Hashable {
        let operation: Operation?
        let status: Int
    }

    /// The series of outages start at 0, because `rate()` would miss the first event of each.
    private let counts = Mutex(
        Dictionary(
            uniqueKeysWithValues: [Operation.getObject, .putObject].flatMap { operation in
                [500, 503, 507].map { (Series(operation: operation, status: $0), UInt64(0)) }
            }))

    private let times = Mutex<[Operation?: Durations]>([:])

    func count(_ operation: Operation?, status: Int, since start: ContinuousClock.Instant) {
        times.withLock { $0[operation, default: Durations()].add(since: start) }
        count(operation, status: status)
    }

    /// Counts an outcome without a time, such as the failure of a download that has begun.
    func count(_ operation: Operation?, status: Int) {
        counts.withLock { $0[Series(operation: operation, status: status), default: 0] += 1 }
    }

    func write(to text: inout MetricsText) {
        let rows = counts.withLock { $0 }.map {
            ($0.operation.map { "\($0)" } ?? "other", $0.status, $1)
        }
        text.counter("weed_s3_requests_total", "Requests of S3 clients, by operation and status.") {
            for (operation, status, count) in rows.sorted(by: <) {
                $0.add(["operation": operation, "code": "\(status)"], count)
            }
        }
        let timed = times.withLock { $0 }.map { ($0.map { "\($0)" } ?? "other", $1) }
        text.histogram(
            "weed_s3_request_seconds", "Time until the response to an S3 request begins."
        ) {
            for (operation, durations) in timed.sorted(by: { $0.0 < $1.0 }) {
                $0.add(["operation": operation], durations)
            }
        }
    }
}
