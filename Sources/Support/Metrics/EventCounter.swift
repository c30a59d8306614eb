import Locks

/// A counter with labels, for events that are rare enough to share one lock.
package final class EventCounter: Sendable {
    /// The maximum number of label combinations; events with further ones are not counted.
    package static let limit = 1024

    /// Uploads to other servers that failed, by HTTP status; 0 stands for no response.
    package static let uploadErrors = EventCounter("code", starting: ["0"])

    let labels: [String]
    private let counts: Mutex<[[String]: UInt64]>

    /// Creates a counter with the given label names.
    ///
    /// Each element of `starting` is a combination of label values that is exported as 0 from the
    /// start. Prometheus's `rate()` would otherwise miss the first event of that series.
    package init(_ labels: String..., starting: [String]...) {
        self.labels = labels
        counts = Mutex(Dictionary(uniqueKeysWithValues: starting.map { ($0, 0) }))
    }

    /// Counts events, with one value for each label.
    package func add(_ values: String..., count: Int = 1) {
        counts.withLock { counts in
            guard counts[values] != nil || counts.count < EventCounter.limit else { return }
            counts[values, default: 0] += UInt64(count)
        }
    }

    var series: [(key: [String], value: UInt64)] {
        counts.withLock { $0 }.sorted { $0.key.lexicographicallyPrecedes($1.key) }
    }
}
