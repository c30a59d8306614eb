/// What a master says about its start; each names what to do next.
enum Texts {
    static func id(_ node: NodeID) -> String { Hexadecimal.text(node) }

    static func ids(_ nodes: [NodeID]) -> String { nodes.map(id).joined(separator: ", ") }

    static func alone(_ genesis: Genesis, _ me: NodeID) -> String {
        let address = genesis.membership[me]?.address ?? ""
        return "new cluster \(genesis.identity.cluster): this master \(id(me)) (\(address)) is its "
            + "only member; add others with -peers=\(address)"
    }

    static func formed(_ genesis: Genesis) -> String {
        "formed new cluster \(genesis.identity.cluster) with "
            + "\(genesis.membership.members.count) masters"
    }

    static func found(_ identity: ClusterIdentity, _ address: String, _ leader: Member?) -> String {
        "found cluster \(identity.cluster) at \(address), leader \(leader?.address ?? "unknown"); "
            + "joining"
    }

    static func lostLog(_ me: NodeID, _ cluster: String) -> String {
        "node \(id(me)) of cluster \(cluster) lost its log (wiped or not mounted?). Not starting a "
            + "new cluster. To rejoin: weed raft reset, then -peers=<a live master>"
    }

    static func resuming(_ cluster: String, _ me: Member, _ membership: Membership) -> String {
        let members = membership.members.map { "\(id($0.id)) (\($0.address))" }
        return "resuming cluster \(cluster) as \(id(me.id)) (\(me.address)), members from mdir: "
            + members.joined(separator: ", ")
    }

    static func noPeersButMembers(_ cluster: String, _ membership: Membership) -> String {
        "-peers=none, but cluster \(cluster) has \(membership.members.count) members: going on "
            + "with them. To be alone, remove them with weed raft remove" + lastResort
    }

    /// Ends a line whose harmless remedies have been named.
    static let lastResort =
        ". Only if most of their directories are lost for good: weed raft recover, which can lose "
        + "recent changes"

    static func removed(_ index: LogIndex) -> String {
        "removed at index \(index); weed raft reset to reuse mdir"
    }

    static func copied(_ me: NodeID, _ address: String) -> String {
        "node \(id(me)) already runs at \(address): mdir was copied. For another master: an empty "
            + "-mdir and -peers=\(address)"
    }

    static func leftBehind(_ epoch: UInt64) -> String {
        "cluster was recovered without me (epoch \(epoch))"
    }

    static func claimed(
        _ member: Member, _ hello: Hello, mine: String, isFenced: Bool
    ) -> String {
        let cluster = hello.identity?.cluster.description ?? ""
        let about =
            "\(hello.advertise) of cluster \(cluster) expects its member \(id(member.id)) at "
            + "\(member.address), but this is cluster \(mine) of its own"
        let mend =
            "To join the other: weed raft reset, then -peers=\(hello.advertise)"
        return isFenced
            ? "\(about) and has allocated nothing: it stops serving. \(mend)"
            : "\(about) with allocations. Stop one of the two. \(mend)"
    }

    static func turnedAway(_ host: String) -> String {
        "a master on \(host) looks for a member of its cluster here and is refused: this one is a cluster of "
            + "its own. Was this directory wiped, or not mounted? Then: weed raft reset, and start it "
            + "with -peers=<the address of that master>"
    }

    static func recordedAsMe(_ member: NodeID, _ address: String) -> String {
        "member \(id(member)) is recorded as \(address), which on this host is me. Fix: restart it "
            + "with -ip=<real ip>, or: weed raft readdress -node=\(id(member)) -to=host:port"
    }

    static func regressed(_ member: NodeID, _ address: String) -> String {
        "member \(id(member)) (\(address)) lacks entries that it had acknowledged: a restored backup, "
            + "or a disk that lies. What it says it holds counts only where there is no quorum "
            + "without it. Stop it, weed raft remove \(id(member)), weed raft reset there, and let it "
            + "join anew"
    }

    static func voters(_ count: Int) -> String {
        let failures = (count - 1) / 2
        return "\(count) voters tolerate \(failures) failure\(failures == 1 ? "" : "s")"
    }
}
