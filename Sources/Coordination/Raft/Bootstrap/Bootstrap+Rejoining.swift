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

// Finds the way back to a cluster that `-peers` does not lead to, and reports the members that
// would need it. A remembered address never counts towards creating a cluster.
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

    /// Whether this member's `-peers` lead to none of the other members.
    ///
    /// An entry may be an alias or a load balancer, so only its connection shows where it leads.
    /// That says nothing while a member is down.
    var hasUselessPeers: Bool {
        let others = membership.members.filter { $0.id != me }
        guard phase == .member, !others.isEmpty else { return false }
        guard !settings.peers.addresses.isEmpty else { return true }
        let mayLeadToMember = contacts.contains { contact in
            guard contact.isListed, !contact.isSelf else { return false }
            if let hello = contact.hello { return hello.identity == identity }
            return contact.failure == nil
                || others.contains { HostPort.same($0.address, contact.address) }
        }
        return !mayLeadToMember && !isUnsureAlone && others.allSatisfy { isReachable($0.id) }
    }

    /// The members whose `-peers` would not lead them back after the loss of all their disks.
    public var rejoinIssues: [PeerIssue] {
        guard phase == .member, stopReason == nil else { return [] }
        let reported = hellos.filter { $0.peers.isEmpty && $0.identity == identity }.map(\.node)
        return membership.members.filter {
            $0.id == me ? hasUselessPeers : reported.contains($0.id)
        }
        .map {
            PeerIssue(
                kind: .uselessPeers,
                text: "\($0.address) has none of the other masters in its -peers")
        }
    }
}
