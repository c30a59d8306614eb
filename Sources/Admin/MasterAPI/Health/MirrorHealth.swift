import Master
import Metrics
import Model
import Pages
import ReplicaControl

/// Presents a mirror's state among a cluster's health issues, key figures and metrics.
struct MirrorHealth {
    private let status: MirrorStatus

    /// Returns `nil` without a mirror.
    init?(_ view: LeaderView) {
        guard let status = view.mirror else { return nil }
        self.status = status
    }

    func issues(master: String) -> [HealthIssue] {
        MirrorAdvice(status, master: master).concerns.map {
            HealthIssue(
                $0.stopsUploads ? .unwritable : .attention, $0.title, reasons: $0.reasons,
                remedy: $0.remedy)
        }
    }

    var facts: [(String, String)] {
        [
            ("Mirror role", status.state.role.rawValue),
            ("Mirror lag", status.lag == nil ? "unknown" : status.lagText),
        ]
    }

    func write(to text: inout MetricsText) {
        text.gauge("weed_mirror_role", "1 for this site's role in its mirror.") {
            $0.add(["role": status.state.role.rawValue], 1)
        }
        text.gauge(
            "weed_mirror_lag_seconds",
            "The standby has every change that was acknowledged longer ago."
        ) {
            if let seconds = status.lagSeconds { $0.add(seconds) }
        }
        text.gauge("weed_mirror_behind", "1 if the lag is unknown or above -maxLag, otherwise 0.") {
            $0.add(status.isBehind ? 1 : 0)
        }
        text.gauge("weed_mirror_pending_bytes", "About how many bytes the standby lacks.") {
            $0.add(status.findings.pendingBytes)
        }
        text.gauge(
            "weed_mirror_disputed_files",
            "Number of files that the standby keeps against the primary."
        ) {
            $0.add(status.findings.disputedFiles)
        }
        text.gauge(
            "weed_mirror_damaged_files",
            "Number of files that damage on the primary keeps from the standby."
        ) {
            $0.add(status.findings.damagedFiles)
        }
    }
}
