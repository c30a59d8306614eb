import Master
import Model
import Pages
import ReplicaControl

/// The section of the status page that shows the ``ClusterHistory``.
enum HistoryCharts {
    /// The most points in one chart.
    private static let pointLimit = 120

    static func section(_ history: ClusterHistory) -> Page.Section {
        let periods = history.periods(limit: pointLimit)
        let start = "\(Quantity.time(Int64(history.minuteSpan) * 60)) ago"
        func chart(
            _ title: String, _ format: @escaping (Double) -> String,
            _ value: (ClusterHistory.Period) -> Double?
        ) -> HTML {
            Chart(title, periods.map { $0.flatMap(value) }, start: start, format: format).html
        }
        let charts = [
            chart("Requests/s", number) { Double($0.counts.requests) / $0.seconds },
            chart("Errors/min", number) { Double($0.counts.errors) * 60 / $0.seconds },
            chart("Latency, p99", { "\(number($0 * 1000)) ms" }) {
                $0.counts.latency(ofShare: 0.99)
            },
            chart("Free, raw", { Quantity.size(UInt64(min($0, 1e19))) }) { $0.freeBytes },
        ]
        let body: HTML =
            periods.isEmpty
            ? "<p>The first figures appear in a few seconds.</p>"
            : """
            <div class="charts">\(charts)</div><small>HTTP requests to all volume servers, with \
            replication, while this master has led. An error is a status of 500 or more.</small>
            """
        return Page.Section(id: "history", title: "Last 24 hours", body: body)
    }

    /// Formats a value, with one decimal below 10; a value above zero never appears as zero.
    private static func number(_ value: Double) -> String {
        guard value > 0, value < 10 else { return HTML.number(UInt64(min(value, 1e19).rounded())) }
        return "\(max(1, (value * 10).rounded()) / 10)"
    }
}
