import Model

/// What the data directories beside a master have recorded of their cluster.
public struct RememberedCluster: Sendable, Hashable {
    /// The cluster's id.
    public let id: String
    /// The highest recovery number that the volume server has seen.
    public let recoveryNumber: UInt64
    /// The masters as `host:port`, which may include this one.
    public let addresses: [String]

    /// Creates a value with the first ``PeerList/limit`` distinct addresses.
    public init(id: String, recoveryNumber: UInt64, addresses: [String]) {
        var seen: Set<String> = []
        self.id = id
        self.recoveryNumber = recoveryNumber
        self.addresses = Array(addresses.filter { seen.insert($0).inserted }.prefix(PeerList.limit))
    }

    /// Returns whether a peer is a member of this cluster that has missed no forced recovery.
    func includes(_ hello: Hello) -> Bool {
        guard hello.phase == .member, let identity = hello.identity else { return false }
        return identity.cluster.description == id && identity.recoveryNumber >= recoveryNumber
    }
}

// Finds the way back to a cluster that `-peers` does not lead to. A remembered address never
// counts towards creating a cluster.
extension Bootstrap {
    /// The remembered addresses to dial now; a member needs them only while it has no leader.
    var rememberedTargets: [String] {
        guard let remembered = settings.remembered else { return [] }
        let isOwnCluster = identity?.cluster.description == remembered.id
        let isSeeking = status?.leader == nil && (phase == .joining || membership.members.count > 1)
        guard phase == .blank || (isOwnCluster && isSeeking) else { return [] }
        return remembered.addresses.filter { !isOwn($0) && $0 != advertise }
    }

    /// Returns the connected members of the remembered cluster, whichever side has dialed.
    ///
    /// The result is empty while `-peers` is first dialed, because the operator's choice comes first.
    func rememberedMembers(_ now: Milliseconds) -> [(hello: Hello, address: String)] {
        guard let remembered = settings.remembered, !isDialingPeers(now) else { return [] }
        let dialed = responding.map { (hello: $0.hello, address: $0.contact.address) }
        let visitors = inboundPeers.map { (hello: $0.hello, address: $0.hello.advertise) }
        return (dialed + visitors).filter { remembered.includes($0.hello) }
    }
}
