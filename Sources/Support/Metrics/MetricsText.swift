/// A writer for the Prometheus text exposition format, version 0.0.4.
///
/// ```swift
/// var text = MetricsText()
/// text.gauge("weed_volumes", "Volumes on this server.") {
///     $0.add(["collection": "pictures"], 7)
/// }
/// ```
///
/// A metric without samples is omitted, so that dashboards can distinguish "unknown" from 0.
package struct MetricsText: Sendable {
    /// The samples of one metric.
    package struct Values {
        fileprivate var text = ""
        fileprivate let name: String

        /// Adds an integer sample without labels.
        package mutating func add(_ value: some BinaryInteger) { add([:], value) }

        /// Adds a floating-point sample without labels.
        package mutating func add(_ value: Double) { add([:], value) }

        /// Adds a histogram without labels.
        package mutating func add(_ durations: Durations) { add([:], durations) }

        /// Adds an integer sample.
        package mutating func add(
            _ labels: KeyValuePairs<String, String>, _ value: some BinaryInteger
        ) {
            add("", Array(labels), String(value))
        }

        /// Adds a floating-point sample.
        package mutating func add(
            _ labels: KeyValuePairs<String, String>, _ value: Double
        ) {
            add("", Array(labels), "\(value)")
        }

        /// Adds the buckets, the sum and the count of a histogram.
        package mutating func add(
            _ labels: KeyValuePairs<String, String>, _ durations: Durations
        ) {
            let labels = Array(labels)
            var sum = UInt64(0)
            var bound = 0.0001
            for range in 0..<Durations.ranges {
                sum += durations.counts[range]
                add("_bucket", labels + [("le", "\(bound)")], String(sum))
                bound *= 2
            }
            add("_bucket", labels + [("le", "+Inf")], String(durations.count))
            add("_sum", labels, "\(Double(durations.nanoseconds) / 1e9)")
            add("_count", labels, String(durations.count))
        }

        /// Adds every series of a counter.
        package mutating func add(_ counter: EventCounter) {
            for (values, count) in counter.series {
                add("", zip(counter.labels, values).map { ($0, $1) }, String(count))
            }
        }

        /// Adds a histogram with the buckets 1 to `last`; `counts[n]` is how often n was seen.
        package mutating func add(counts: [UInt64], upTo last: Int) {
            for bound in 1...last {
                add("_bucket", [("le", "\(bound)")], String(counts.prefix(bound + 1).reduce(0, +)))
            }
            let total = String(counts.reduce(0, +))
            let sum = counts.enumerated().reduce(0) { $0 + UInt64($1.offset) * $1.element }
            add("_bucket", [("le", "+Inf")], total)
            add("_sum", [], String(sum))
            add("_count", [], total)
        }

        private mutating func add(
            _ suffix: String, _ labels: [(key: String, value: String)], _ value: String
        ) {
            text += name + suffix
            if !labels.isEmpty {
                text += "{"
                for (index, label) in labels.enumerated() {
                    text += "\(index > 0 ? "," : "")\(label.key)=\"\(escaped(label.value))\""
                }
                text += "}"
            }
            text += " \(value)\n"
        }
    }

    /// The output so far.
    package private(set) var text = ""

    /// Creates an empty writer.
    package init() {}

    /// Writes a gauge, whose samples `body` adds.
    package mutating func gauge(_ name: String, _ help: String, _ body: (inout Values) -> Void) {
        write(name, "gauge", help, body)
    }

    /// Writes a counter, whose samples `body` adds.
    package mutating func counter(_ name: String, _ help: String, _ body: (inout Values) -> Void) {
        write(name, "counter", help, body)
    }

    /// Writes a histogram, whose samples `body` adds.
    package mutating func histogram(
        _ name: String, _ help: String, _ body: (inout Values) -> Void
    ) {
        write(name, "histogram", help, body)
    }

    /// Returns a label's value as it stands between quotes.
    static func escaped(_ value: String) -> String {
        var text = ""
        for character in value.unicodeScalars {
            switch character {
            case "\\": text += "\\\\"
            case "\"": text += "\\\""
            case "\n": text += "\\n"
            default: text.unicodeScalars.append(character)
            }
        }
        return text
    }

    private mutating func write(
        _ name: String, _ type: String, _ help: String, _ body: (inout Values) -> Void
    ) {
        var values = Values(name: name)
        body(&values)
        guard !values.text.isEmpty else { return }
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(type)\n" + values.text
    }
}
