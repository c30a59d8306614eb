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
    package static func first(
        of addresses: [String], where isWanted: (MasterStatus) -> Bool
    ) throws(ClientFailure) -> (address: String, status: MasterStatus)? {
        let known = addresses.compactMap { PeerAddress($0) }.prefix(MasterList.limit)
        guard !known.isEmpty else { return nil }
        let masters = MasterList(masters: Array(known))
        let found = try ask(masters)
        for address in masters.addresses {
            if let status = found[address], isWanted(status) { return (address, status) }
        }
        return nil
    }

    /// Asks masters, all at once; whoever does not answer in time is left out.
    package static func ask(
        _ masters: MasterList, within timeout: Duration = Self.timeout
    ) throws(ClientFailure) -> [String: MasterStatus] {
        try ClusterClient.with(masters: masters) { client async throws(ClientFailure) in
            await withTaskGroup(of: (String, MasterStatus?).self) { group in
                for master in client.masters {
                    group.addTask {
                        let status = await MasterStatus.ask(master, client, timeout)
                        return (master, status)
                    }
                }
                var found: [String: MasterStatus] = [:]
                for await (master, status) in group { found[master] = status }
                return found
            }
        }
    }

    private static func ask(_ master: String, _ client: ClusterClient, _ timeout: Duration) async
        -> MasterStatus?
    {
        var request = ClusterRequest(master, "/cluster/status")
        request.timeout = timeout
        return try? await client.ask("querying the cluster status", request).decoded(
            MasterStatus.self)
    }
}
