package import Access
import Cluster
import Model
package import Pages
import ReplicaControl

/// The last attempt to create a volume that has failed on a server.
///
/// A cluster without volumes has nothing else whose health would show that no upload can work.
package struct FailedCreation: Sendable {
    let server: ServerKey
    let link: ServerLink
    let reason: String

    /// Returns the issue until the cluster has a volume, or the server has connected anew.
    package func issues(in topology: Topology, _ policy: AccessPolicy) -> [HealthIssue] {
        guard topology.volumes.isEmpty, let node = topology.servers[server],
            node.link.connection == link.connection
        else { return [] }
        let isElsewhere = HostPort.isOnlyHere(node.url) && policy.isElsewhere(link.host)
        return [
            HealthIssue(
                .unwritable, "The first volume could not be created", reasons: [reason],
                remedy: isElsewhere
                    ? "That server calls from \(link.host): restart it with `-ip=\(link.host)`."
                    : "The leader must reach that server's `-ip`, and be in its `-whiteList`. "
                        + "The next upload tries again.")
        ]
    }
}
