/// A problem with another master that an operator has to fix.
public struct PeerIssue: Sendable, Hashable {
    /// The kinds of problems.
    public enum Kind: Sendable, Hashable {
        /// A master that should be in this cluster is in another.
        case otherCluster
        /// A running master is unreachable at the address it advertises.
        case unreachableAddress
    }

    /// The kind of problem.
    public var kind: Kind
    /// A one-line description that names the other master.
    public var text: String
}

/// The cluster that a lone master (the only member of its own cluster) should move to.
public struct Departure: Sendable, Hashable {
    /// The other cluster.
    public var cluster: ClusterID
    /// The address of one of its members.
    public var address: String
    /// Whether that member was found through `-peers`.
    public var isListed: Bool
}

// Detects foreign masters, which belong to another cluster, and reports them or joins them.
extension Bootstrap {
    /// How long another cluster's master must stay connected before this node joins that cluster.
    private static let departureDelay: Milliseconds = 1000
    /// The longer delay that applies when the other master is also alone and may join this cluster.
    ///
    /// If two lone masters have each other in `-peers`, the one with the smaller id waits longer.
    private static let departureGrace: Milliseconds = 5000

    /// Returns the cluster that this lone master should move to, if any.
    ///
    /// Before moving, the caller must check that no volume id has been allocated. It then stops
    /// this node and restarts it with an empty directory.
    public func departure(now: Milliseconds) -> Departure? {
        guard mayDepart, stopReason == nil, phase == .member, membership.members.count == 1,
            !hellos.contains(where: { $0.identity?.cluster == identity?.cluster })
        else { return nil }
        for (contact, hello) in respondingListed {
            guard hello.phase == .member, let cluster = hello.identity?.cluster else { continue }
            let mayComeHere = hello.members.count == 1 && !hello.peers.isEmpty && hello.node > me
            let delay = mayComeHere ? Bootstrap.departureGrace : Bootstrap.departureDelay
            guard now >= contact.heardAt + delay else { continue }
            return Departure(cluster: cluster, address: contact.address, isListed: true)
        }
        for visitor in inboundPeers {
            let hello = visitor.hello
            guard hello.phase == .member, let cluster = hello.identity?.cluster else { continue }
            // A lone master with this node in its `-peers` may join this cluster, so wait longer.
            let delay =
                hello.members.count == 1 ? 2 * Bootstrap.departureGrace : Bootstrap.departureDelay
            let isExpected = hello.peers.contains(hello.dialedAs) && now >= visitor.since + delay
            guard isExpected || Bootstrap.claim(in: hello, against: me) != nil else { continue }
            return Departure(cluster: cluster, address: hello.advertise, isListed: false)
        }
        return nil
    }

    /// Whether this master may move to another cluster, which `-peers=none` forbids.
    var mayDepart: Bool { settings.peers != .none }

    /// The sorted ids of the masters in `-peers` that belong to other clusters.
    var foreignPeers: [NodeID] {
        var found: [NodeID] = []
        for contact in contacts where contact.isListed {
            guard let hello = contact.hello, let cluster = hello.identity?.cluster,
                cluster != identity?.cluster, !found.contains(hello.node)
            else { continue }
            found.append(hello.node)
        }
        for (_, node) in rejectingPeers where !found.contains(node) { found.append(node) }
        return found.count > 1 ? found.sorted() : found
    }

    /// The masters in `-peers` that are not Raft members here and keep rejecting connections.
    private var rejectingPeers: [(address: String, node: NodeID)] {
        contacts.compactMap { contact in
            guard let rejection = contact.rejection, contact.isListed, phase == .member,
                membership[rejection.node] == nil,
                rejection.lastAt >= rejection.firstAt + Rejection.delay
            else { return nil }
            return (contact.address, rejection.node)
        }
    }

    /// Expires rejections and address conflicts that have not recurred.
    mutating func expireObservations(_ now: Milliseconds) {
        if let addressConflict, now >= addressConflict.until { self.addressConflict = nil }
        for position in contacts.indices {
            guard let rejection = contacts[position].rejection else { continue }
            if now >= rejection.lastAt + Rejection.delay { contacts[position].rejection = nil }
        }
    }

    /// The error for another master that has the same `-ip`, as happens behind a load balancer.
    private var addressConflictLines: [RepeatedLogLine] {
        guard let addressConflict, membership[addressConflict.node] == nil else { return [] }
        let text =
            "another master, which is not in this cluster, responds at this master's address "
            + "\(advertise): give each master its own -ip"
        return [
            RepeatedLogLine(subject: "twin", text: text, severity: .error, issue: .otherCluster)
        ]
    }

    /// The warnings about masters that are in another cluster or missed a forced recovery.
    var foreignLines: [RepeatedLogLine] {
        var lines: [RepeatedLogLine] = []
        var named: [NodeID] = []
        for (contact, hello) in responding where !named.contains(hello.node) {
            guard let theirs = hello.identity, let identity, theirs != identity else { continue }
            named.append(hello.node)
            let address = mayBeShared(contact.address) ? hello.advertise : contact.address
            let isOther = theirs.cluster != identity.cluster
            let text =
                isOther
                ? "\(address) is in cluster \(theirs.cluster), this master is in \(identity.cluster)"
                : "\(address) is in stale epoch \(theirs.recoveryNumber) of this cluster, which is in epoch "
                    + "\(identity.recoveryNumber); run weed raft reset there"
            lines.append(
                RepeatedLogLine(
                    subject: "foreign \(address)", text: text, issue: isOther ? .otherCluster : nil)
            )
        }
        for visitor in inboundPeers
        where membership.members.count == 1 && visitor.hello.identity != nil
            && visitor.hello.identity?.cluster != identity?.cluster
        {
            guard let claim = Bootstrap.claim(in: visitor.hello, against: me) else { continue }
            lines.append(
                RepeatedLogLine(
                    subject: "claim \(visitor.hello.node)",
                    text: BootstrapMessages.claimed(
                        claim, visitor.hello, mine: name, isFenced: false),
                    severity: .error, interval: 2 * settings.lineInterval, issue: .otherCluster))
        }
        for (address, node) in rejectingPeers where !named.contains(node) {
            named.append(node)
            let text =
                "\(address) is in -peers, but is not a member of this cluster and rejects this "
                + "master; to see its cluster, add this master to its -peers or -whiteList"
            lines.append(
                RepeatedLogLine(subject: "foreign \(address)", text: text, issue: .otherCluster))
        }
        return lines + addressConflictLines + reportedForeignLines(besides: named)
    }

    /// Returns, on the leader, warnings about other clusters that members have found through their
    /// own `-peers`.
    private func reportedForeignLines(besides named: [NodeID]) -> [RepeatedLogLine] {
        guard status?.leader == me else { return [] }
        let hellos = hellos.filter { $0.phase == .member && $0.identity == identity }
        return membership.members.compactMap { member in
            guard let hello = hellos.first(where: { $0.node == member.id }),
                hello.met.contains(where: { !named.contains($0) })
            else { return nil }
            let text =
                "the -peers of \(member.address) (\(hello.peers.joined(separator: ", "))) include a "
                + "master of another cluster; its /cluster/status names it"
            return RepeatedLogLine(
                subject: "foreign at \(member.id)", text: text, issue: .otherCluster)
        }
    }
}
