package import Cluster

/// A replication failure between two connected servers; the leader cannot tell which is at fault.
package struct PeerFailure {
    package let server: ConnectedServer
    package let peer: ConnectedServer
    package let reason: String

    /// Returns the failures in which both servers are responsive.
    ///
    /// An unresponsive server is reported as a health issue of its own.
    package static func all(in topology: Topology) -> [PeerFailure] {
        topology.connectedServers.filter { !$0.isSilent }.flatMap { server in
            server.peerFailures.sorted { $0.key < $1.key }.compactMap { url, reason in
                guard let peer = topology.server(at: url)?.facts, !peer.isSilent else { return nil }
                return PeerFailure(server: server, peer: peer, reason: reason)
            }
        }
    }

    /// Returns the servers that replicated volumes do without, each with the reason.
    ///
    /// Of two servers that cannot replicate to each other, the one involved in more failures is
    /// avoided. Between equals, an earlier choice stands, because each change pauses volumes.
    static func serversToAvoid(in topology: Topology) -> [ServerKey: String] {
        let failures = all(in: topology)
        var counts: [ServerKey: Int] = [:]
        for failure in failures {
            for side in [failure.server, failure.peer] { counts[side.key, default: 0] += 1 }
        }
        var avoided: [ServerKey: String] = [:]
        for failure in failures
        where avoided[failure.server.key] == nil && avoided[failure.peer.key] == nil {
            let ranks = [failure.server, failure.peer].map {
                (counts[$0.key] ?? 0, $0.isUnlinked ? 1 : 0)
            }
            let isServerWorse = ranks[0] > ranks[1]
            avoided[isServerWorse ? failure.server.key : failure.peer.key] =
                "\(failure.server.url) cannot send changes to \(failure.peer.url): \(failure.reason)"
        }
        return avoided
    }
}
