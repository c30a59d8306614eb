import Access
import Model
import Pages
import ReplicaControl

/// Finds the volume servers on other machines that take uploads only from themselves.
///
/// Such a server joins and gets volumes, but the leader's `/submit`, the other servers and every
/// client elsewhere are refused.
enum ClosedServers {
    static func issues(in topology: Topology, _ policy: AccessPolicy) -> [HealthIssue] {
        let closed = topology.sortedServers.filter {
            $0.condition.security.takesOnlyLocalUploads && policy.isElsewhere($0.link.host)
        }
        guard !closed.isEmpty else { return [] }
        return [
            HealthIssue(
                .unwritable, "Some volume servers take uploads only from their own machine",
                reasons: closed.map(\.url).limited,
                remedy:
                    "Start all masters and volume servers with the same `-whiteList`, which has every server "
                    + "and every client that uploads by id.")
        ]
    }
}
