import Cluster
import Master
import Model
import ReplicaControl
import Pages

extension Advice {
    /// The note about leftover files that hold records of deleted or expired volumes.
    var savedRecords: HealthIssue? {
        // The note concerns the whole cluster, so a report on one volume (`only`) leaves it out.
        guard only == nil else { return nil }
        let lines = view.topology.sortedServers.flatMap { server in
            // Each key is the path of a file, and its value is the id of the volume.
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
