import Metrics
import Model
import Needles
import Pages
import Volume

/// A server's use of the object store, for the status page and metrics.
struct TierSummary {
    let service: VolumeService

    var issue: HealthIssue? {
        let reasons = service.store.volumes.map(\.id).sorted().compactMap { id -> String? in
            guard let fault = service.store.volume(id).flatMap(TierCheck.init)?.fault,
                fault != .unchecked
            else { return nil }
            return "volume \(id): \(fault)"
        }
        guard !reasons.isEmpty else { return warning }
        return HealthIssue(
            .unreadable,
            "This server cannot read all of \(Quantity.count(reasons.count, "tiered volume"))",
            reasons: reasons.limited,
            remedy: "Check the object store, and [tier] in security.toml.")
    }

    private var warning: HealthIssue? {
        let reasons = service.shards.tierWarnings
        guard !reasons.isEmpty else { return nil }
        return HealthIssue(
            .attention, "The object store needs attention", reasons: reasons,
            remedy: "The objects can still be read, and more volumes may be affected.")
    }

    func write(to text: inout MetricsText) {
        let traffic = service.configuration.objectStore?.traffic ?? TierTraffic()
        text.counter("weed_tier_requests_total", "Requests to the object store, with retries.") {
            $0.add(traffic.requests)
        }
        text.counter("weed_tier_failures_total", "Attempts to use the object store that failed.") {
            $0.add(traffic.failures)
        }
        text.counter("weed_tier_uploaded_bytes_total", "Bytes sent to the object store.") {
            $0.add(traffic.uploadedBytes)
        }
        text.counter("weed_tier_downloaded_bytes_total", "Bytes received from the object store.") {
            $0.add(traffic.downloadedBytes)
        }
    }
}
