/// The messages that a master logs during bootstrap.
enum BootstrapMessages {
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
        LostStateAdvice.lostLog(node: id(me), cluster: cluster)
    }

    static func resuming(_ cluster: String, _ me: Member, _ membership: Membership) -> String {
        let members = membership.members.map { "\(id($0.id)) (\($0.address))" }
        return "resuming cluster \(cluster) as \(id(me.id)) (\(me.address)), members from mdir: "
            + members.joined(separator: ", ")
    }

    static func noPeersButMembers(_ cluster: String, _ membership: Membership) -> String {
        "ignoring -peers=none: cluster \(cluster) has \(membership.members.count) members. For a "
            + "single master, remove the others with weed raft remove" + lastResort
    }

    static func moved(from old: String, to new: String) -> String {
        "This master has moved from \(old) to \(new). If the others have moved too, restart it with "
            + "-peers=<the new addresses>, which loses nothing"
    }

    /// The suffix that suggests forced recovery, after a message has named the safe remedies.
    static let lastResort =
        ". Only if most of their directories are permanently lost, see weed help raft recover, which "
        + "can lose recent changes"

    static func removed(_ index: LogIndex) -> String {
        "removed from the cluster at index \(index); run weed raft reset to reuse -mdir"
    }

    static func copied(_ me: NodeID, _ address: String) -> String {
        "node \(id(me)) is already running at \(address): mdir was copied. To add a master, use an "
            + "empty -mdir and -peers=\(address)"
    }

    static func leftBehind(_ recoveryNumber: UInt64) -> String {
        "cluster was recovered without this master (epoch \(recoveryNumber)), so ask the others. To use it "
            + "again, stop it and run `weed raft reset` on its -mdir"
    }

    static func claimed(
        _ member: Member, _ hello: Hello, mine: String, isFenced: Bool
    ) -> String {
        let cluster = hello.identity?.cluster.description ?? ""
        let about =
            "\(hello.advertise) of cluster \(cluster) expects its member \(id(member.id)) at "
            + "\(member.address), but this master is in separate cluster \(mine)"
        let remedy =
            "To join the other cluster: weed raft reset, then -peers=\(hello.advertise)"
        return isFenced
            ? "\(about) and has allocated nothing: it stops serving. \(remedy)"
            : "\(about) and has allocated ids. Stop one of the two clusters. \(remedy)"
    }

    static func rejectedHost(_ host: String) -> String {
        "rejected a master on \(host), which is not admitted. To let it join, restart this master with a "
            + "-whiteList that has all servers. If instead this master's -mdir was wiped or not mounted, "
            + "restart it with -peers=<the address of that master>"
    }

    static func recordedAsMe(_ member: NodeID, _ address: String) -> String {
        "member \(id(member)) is recorded as \(address), which on this host is this master. Restart "
            + "that member with -ip=<real ip>, or run weed raft readdress -node=\(id(member)) "
            + "-to=host:port"
    }

    static func regressed(_ member: NodeID, _ address: String) -> String {
        "member \(id(member)) (\(address)) lost entries that it had acknowledged (restored backup, "
            + "or a disk that ignores fsync). Its acknowledgements count only if there is no quorum "
            + "without it. Stop it, run weed raft remove \(id(member)), run weed raft reset there, "
            + "and let it rejoin"
    }

    static func voters(_ count: Int) -> String {
        let failures = (count - 1) / 2
        return "\(count) voters tolerate \(failures) failure\(failures == 1 ? "" : "s")"
    }
}
