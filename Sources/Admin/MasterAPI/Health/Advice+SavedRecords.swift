import Cluster
import Master
import Model
import ReplicaControl
import Pages
import Platform

extension Advice {
    /// The note about the files in which merges have set versions of live volumes' files aside.
    var displacedRecords: HealthIssue? {
        let files = view.topology.sortedServers.flatMap { server in
            server.condition.savedRecords.filter { path, id in
                (only == nil || only == id) && ReplicaSet(id, in: view.topology)?.isLive == true
                    && PathText.components(path).last.flatMap(VolumeName.init(displacedRecords:))
                        != nil
            }
            .keys.sorted().map { (url: server.url, path: $0) }
        }
        guard let first = files.first else { return nil }
        return HealthIssue(
            .note,
            Advice.count(files.count, "file", "holds", "hold") + " versions that were set aside",
            reasons: files.map { "\($0.url): \($0.path)" }.limited,
            remedy:
                "Replicas differed, and these versions lost or were deleted. Remove the files unless you "
                + "need their content. To list it, run this on that server: "
                + "`weed export -saved=\(first.path.shellWord)`")
    }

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
