import Cluster
import Master
import Model
import Pages
import ReplicaControl

extension Advice {
    var scrubOverdue: HealthIssue? {
        let found = replicas(.scrubOverdue)
        guard !found.isEmpty else { return nil }
        return HealthIssue(
            .note,
            "The scrub of \(Quantity.count(health.count(.scrubOverdue), "volume")) is overdue",
            reasons: Advice.reasons(
                found.map { ($0.volume.set.id, $0.url.isEmpty ? "shards" : "on \($0.url)") }),
            remedy: "It catches up by itself after a downtime. Otherwise see the volume server's "
                + "log, and raise its `-maintenanceMBps` or `-scrubPeriodSeconds`.")
    }
}
