import Master
import Model
import Pages
import ReplicaControl

/// The section of the status page that shows the ``ClusterHistory``.
enum HistoryCharts {
    /// The most points in one chart.
    private static let pointLimit = 120

    static func section(_ history: ClusterHistory, hasS3: Bool) -> Page.Section {
        let periods = history.periods(limit: pointLimit)
        let start = "\(Quantity.time(Int64(history.minuteSpan) * 60)) ago"
        func chart(
            _ title: String, _ format: @escaping (Double) -> String,
            _ value: (ClusterHistory.Period) -> Double?
        ) -> HTML {
            Chart(title, periods.map { $0.flatMap(value) }, start: start, format: format).html
        }
        func traffic(_ titles: [String], _ counts: KeyPath<ClusterHistory.Period, RequestCounts>)
            -> [HTML]
        {
            [
                chart(titles[0], number) { Double($0[keyPath: counts].requests) / $0.seconds },
                chart(titles[1], number) { Double($0[keyPath: counts].errors) * 60 / $0.seconds },
                chart(titles[2], { "\(number($0 * 1000)) ms" }) {
                    $0[keyPath: counts].latency(ofShare: 0.99)
                },
            ]
        }
        let charts =
            traffic(["Requests/s", "Errors/min", "Latency, p99"], \.counts)
            + [chart("Free, raw", { Quantity.size(UInt64(min($0, 1e19))) }) { $0.freeBytes }]
        let s3Charts = traffic(["S3 requests/s", "S3 errors/min", "S3 latency, p99"], \.s3Counts)
        var body: HTML = """
            <div class="charts">\(charts)</div><small>HTTP requests to all volume servers, with \
            replication, while this master has led. An error is a status of 500 or more.</small>
            """
        if hasS3 {
            body = """
                <div class="charts">\(s3Charts)</div><details><summary>Requests to volume servers, and \
                free space</summary>\(body)</details>
                """
        }
        if periods.isEmpty { body = "<p>The first figures appear in a few seconds.</p>" }
        return Page.Section(id: "history", title: "Last 24 hours", body: body)
    }

    /// Formats a value, with one decimal below 10; a value above zero never appears as zero.
    private static func number(_ value: Double) -> String {
        guard value > 0, value < 10 else { return HTML.number(UInt64(min(value, 1e19).rounded())) }
        return "\(max(1, (value * 10).rounded()) / 10)"
    }
}
