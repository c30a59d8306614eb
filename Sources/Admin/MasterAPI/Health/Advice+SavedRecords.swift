import Cluster
import Master
import Model
import ReplicaControl
import Pages

extension Advice {
    /// The note about files in which servers have set records aside, for volumes that have since
    /// been deleted or expired.
    var savedRecords: HealthIssue? {
        guard only == nil else { return nil }
        let lines = view.topology.sortedServers.flatMap { server in
            server.condition.savedRecords.filter {
                ReplicaSet($0.value, in: view.topology)?.isLive != true
            }
            .keys.sorted().map { "\(server.url): \($0)" }
        }
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            .note,
            Advice.count(lines.count, "file", "still holds", "still hold")
                + " records of deleted volumes",
            reasons: lines.limited,
            remedy: "They were set aside by a merge or after a crash, and are never deleted "
                + "automatically. Remove the files unless you need their content.")
    }
}
