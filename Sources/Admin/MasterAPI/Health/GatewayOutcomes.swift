import BucketMessages
import Master
import Model

/// What the gateways' clients have met with one kind of request.
struct GatewayOutcomes {
    /// The seconds for which an outcome describes the present.
    private static let presentSeconds = 15.0

    /// The repeated failures that are going on, one line each.
    private(set) var failures: [String] = []
    /// The requests that hang, and the single or older failures after which nothing has succeeded.
    private(set) var doubts: [String] = []
    private(set) var secondsSinceSuccess: Double?
    private var secondsSinceFailure: Double?
    private let steadySeconds: Double

    init(_ view: LeaderView, _ kind: (GatewayReport) -> GatewayReport.Outcomes?) {
        steadySeconds = view.evidence.steadyTime(of: view.topology, at: .now) / .seconds(1)
        let reports = view.gateways.compactMap { row in
            row.report.flatMap(kind).map { (row.address, row.silence / .seconds(1), $0) }
        }
        secondsSinceSuccess = reports.compactMap { _, age, outcomes in
            outcomes.secondsSinceSuccess.map { Self.bounded($0) + age }
        }.min()
        for (address, age, outcomes) in reports {
            if let seconds = outcomes.secondsWaiting.map({ Int64(Self.bounded($0) + age) }) {
                doubts.append("one has had no response for \(Quantity.time(seconds)) at \(address)")
            }
            for series in outcomes.failures.prefix(GatewayReport.listLimit) {
                add(series, seconds: Self.bounded(series.secondsSinceLast) + age, at: address)
            }
        }
    }

    /// Keeps a time from another process within what converts to an integer.
    private static func bounded(_ seconds: Double) -> Double { min(max(seconds, 0), 1e9) }

    private mutating func add(_ series: GatewayReport.Failures, seconds: Double, at address: String)
    {
        let place = "bucket \(series.bucket) at \(address)"
        let time = "\(Quantity.time(Int64(seconds))) ago, with status \(series.status)"
        if series.count > 1, seconds < min(Self.presentSeconds, steadySeconds) {
            failures.append("\(series.count) have failed in \(place), the last \(time)")
            secondsSinceFailure = min(secondsSinceFailure ?? seconds, seconds)
        } else if seconds < (secondsSinceSuccess ?? .infinity),
            seconds < max(Self.presentSeconds, steadySeconds)
        {
            // A change of the servers may have ended the cause, so an earlier failure counts only briefly.
            doubts.append("the last one in \(place) failed \(time), and none has succeeded since")
        }
    }

    /// Whether a request has just succeeded, with the servers as they are now.
    var hasSuccess: Bool {
        secondsSinceSuccess.map { $0 < min(Self.presentSeconds, steadySeconds) } ?? false
    }

    /// Whether requests also succeed while ``failures`` go on.
    var isMixed: Bool {
        guard let secondsSinceSuccess, let secondsSinceFailure else { return hasSuccess }
        return hasSuccess && secondsSinceSuccess < secondsSinceFailure + 2
    }
}
