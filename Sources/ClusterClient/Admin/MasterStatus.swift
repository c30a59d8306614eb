internal import FoundationEssentials
internal import Model

/// What a running master says of itself at `/cluster/status`, as far as commands need it.
package struct MasterStatus: Sendable, Decodable {
    /// Its node id.
    package let node: String?
    /// Its cluster; `nil` while it has none.
    package let topologyID: String?
    /// Counts forced recoveries of the cluster; `nil` without any.
    package let topologyEpoch: UInt64?
    /// Whether it leads; `nil` when it does not.
    package let isLeader: Bool?
    /// Who leads; `nil` while nobody does.
    package let leader: String?
    /// What it waits for, a line each.
    package let waiting: [String]?

    private enum CodingKeys: String, CodingKey {
        case node = "Node"
        case topologyID = "TopologyId"
        case topologyEpoch = "TopologyEpoch"
        case isLeader = "IsLeader"
        case leader = "Leader"
        case waiting = "Waiting"
    }

    /// Time for an answer: a master that is taken for dead may be replaced by another cluster.
    ///
    /// One whose process is gone refuses at once.
    package static let timeout = Duration.seconds(15)

    /// The first of these addresses at which a master answers that is as wanted.
    ///
    /// Throws if there is none and one refuses or fails, because that one may be running.
    package static func first(
        of addresses: [String], where isWanted: (MasterStatus) -> Bool
    ) throws(ClientFailure) -> (address: String, status: MasterStatus)? {
        let known = addresses.compactMap { PeerAddress($0) }.prefix(MasterList.limit)
        guard !known.isEmpty else { return nil }
        let masters = MasterList(masters: Array(known))
        let found = try responses(of: masters, within: timeout)
        var refusal: String?
        for address in masters.addresses {
            guard let answer = found[address] else { continue }
            if let status = MasterStatus(answer), isWanted(status) { return (address, status) }
            if answer.requiresTLS {
                refusal = "\(address) requires TLS: \(ClusterClient.tlsRemedy)"
            }
            if answer.isRefusalOrFault { refusal = "\(address): \(answer.failure)" }
        }
        guard let refusal else { return nil }
        throw .state("cannot tell whether a master of this cluster is running: \(refusal)")
    }

    /// Asks masters, all at once; those that do not tell their status in time are left out.
    package static func ask(
        _ masters: MasterList, within timeout: Duration = Self.timeout
    ) throws(ClientFailure) -> [String: MasterStatus] {
        try responses(of: masters, within: timeout).compactMapValues { MasterStatus($0) }
    }

    private static func responses(
        of masters: MasterList, within timeout: Duration
    ) throws(ClientFailure) -> [String: ClusterClient.Answer] {
        try ClusterClient.with(masters: masters) { client async throws(ClientFailure) in
            await withTaskGroup(of: (String, ClusterClient.Answer?).self) { group in
                for master in client.masters {
                    group.addTask {
                        var request = ClusterRequest(master, "/cluster/status")
                        request.timeout = timeout
                        let answer = try? await client.ask("querying the cluster status", request)
                        return (master, answer)
                    }
                }
                var found: [String: ClusterClient.Answer] = [:]
                for await (master, answer) in group { found[master] = answer }
                return found
            }
        }
    }
}

extension MasterStatus {
    init?(_ answer: ClusterClient.Answer) {
        guard answer.status == 200, let status = answer.decoded(MasterStatus.self) else {
            return nil
        }
        self = status
    }
}
