import FoundationEssentials
import Model

/// The fields of a master's `/cluster/status` response that commands use.
package struct MasterStatus: Sendable, Decodable {
    /// The master's Raft node id.
    package let node: String?
    /// The cluster's id, or `nil` until the master belongs to a cluster.
    package let topologyID: String?
    /// A number that grows with each forced recovery of the masters; `nil` if there has been none.
    package let topologyEpoch: UInt64?
    /// `true` on the leader, and `nil` on other masters.
    package let isLeader: Bool?
    /// The leader's address, or `nil` if there is no leader.
    package let leader: String?
    /// The addresses of the other masters, or `nil` if there are none.
    package let peers: [String]?
    /// The conditions that the master is waiting for, one message each.
    package let waiting: [String]?

    private enum CodingKeys: String, CodingKey {
        case node = "Node"
        case topologyID = "TopologyId"
        case topologyEpoch = "TopologyEpoch"
        case isLeader = "IsLeader"
        case leader = "Leader"
        case peers = "Peers"
        case waiting = "Waiting"
    }

    /// The timeout of a status request.
    ///
    /// It is generous, because `weed raft recover` and `adopt` treat a silent master as stopped,
    /// and could split a slow cluster. A stopped master refuses the connection without delay.
    package static let timeout = Duration.seconds(15)

    /// Returns the first master among `addresses` whose status satisfies `isWanted`.
    ///
    /// Throws if none matches but a master returned an error, since that master might have matched.
    package static func first(
        of addresses: [String], where isWanted: (MasterStatus) -> Bool
    ) throws(ClientFailure) -> (address: String, status: MasterStatus)? {
        let known = addresses.compactMap { PeerAddress($0) }.prefix(MasterList.limit)
        guard !known.isEmpty else { return nil }
        let masters = MasterList(masters: Array(known))
        let found = try responses(of: masters, within: timeout)
        var refusal: String?
        for address in masters.addresses {
            guard let response = found[address] else { continue }
            if let status = MasterStatus(response), isWanted(status) { return (address, status) }
            if response.requiresTLS {
                refusal = "\(address) requires TLS: \(ClusterClient.tlsRemedy)"
            }
            if response.isRefusalOrFault { refusal = "\(address): \(response.failure)" }
        }
        guard let refusal else { return nil }
        throw .state("cannot tell whether a master of this cluster is running: \(refusal)")
    }

    /// Queries all masters concurrently, and omits those that return no status in time.
    package static func ask(
        _ masters: MasterList, within timeout: Duration = Self.timeout
    ) throws(ClientFailure) -> [String: MasterStatus] {
        try responses(of: masters, within: timeout).compactMapValues { MasterStatus($0) }
    }

    private static func responses(
        of masters: MasterList, within timeout: Duration
    ) throws(ClientFailure) -> [String: ClusterClient.Response] {
        try ClusterClient.with(masters: masters) { client async throws(ClientFailure) in
            await withTaskGroup(of: (String, ClusterClient.Response?).self) { group in
                for master in client.masters {
                    group.addTask {
                        var request = ClusterRequest(master, "/cluster/status")
                        request.timeout = timeout
                        let response = try? await client.ask("querying the cluster status", request)
                        return (master, response)
                    }
                }
                var found: [String: ClusterClient.Response] = [:]
                for await (master, response) in group { found[master] = response }
                return found
            }
        }
    }
}

extension MasterStatus {
    package init?(_ response: ClusterClient.Response) {
        guard response.status == 200, let status = response.decoded(MasterStatus.self) else {
            return nil
        }
        self = status
    }
}
