/// The HTTP requests that volume servers have answered, since their start or in a period.
package struct RequestCounts: Sendable, Equatable {
    /// The number of ranges in ``latencies``, each twice as long as the one before.
    private static let rangeLimit = 25
    private static let firstRangeSeconds = 0.0001

    package private(set) var requests: UInt64
    /// The responses with a status of 500 or more.
    package private(set) var errors: UInt64
    /// The sampled requests that took up to 100 µs, up to 200 µs, up to 400 µs, and so on.
    package private(set) var latencies: [UInt64]

    package init(requests: UInt64 = 0, errors: UInt64 = 0, latencies: [UInt64] = []) {
        self.requests = requests
        self.errors = errors
        self.latencies = (0..<Self.rangeLimit).map { $0 < latencies.count ? latencies[$0] : 0 }
    }

    package mutating func add(_ other: RequestCounts) { self = combined(with: other, &+) }

    package func since(_ earlier: RequestCounts) -> RequestCounts {
        combined(with: earlier) { $0 - min($0, $1) }
    }

    /// Estimates a quantile of the latency in seconds, such as the median for a `share` of 0.5.
    ///
    /// The result is `nil` if no request was timed.
    package func latency(ofShare share: Double) -> Double? {
        var rank = share * latencies.reduce(0) { $0 + Double($1) }
        for (range, count) in latencies.map({ Double($0) }).enumerated() where count > 0 {
            let end = Self.firstRangeSeconds * Double(1 << range)
            let start = range == 0 ? 0 : end / 2
            if rank <= count { return start + (end - start) * rank / count }
            rank -= count
        }
        return nil
    }

    private func combined(with other: RequestCounts, _ join: (UInt64, UInt64) -> UInt64)
        -> RequestCounts
    {
        RequestCounts(
            requests: join(requests, other.requests), errors: join(errors, other.errors),
            latencies: zip(latencies, other.latencies).map(join))
    }
}
