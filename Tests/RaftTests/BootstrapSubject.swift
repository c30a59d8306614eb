@testable import Raft

/// Addresses, clusters and nodes that tests speak of.
enum Sample {
    static let cluster = ClusterID(high: 0x1111_1111_1111_4111, low: 0x8111_1111_1111_1111)
    static let other = ClusterID(high: 0x2222_2222_2222_4222, low: 0x8222_2222_2222_2222)
    static let fresh = ClusterID(high: 0x3333_3333_3333_4333, low: 0x8333_3333_3333_3333)
    static let identity = ClusterIdentity(cluster: cluster)
    static let local = ConnectionEnds(remoteHost: "127.0.0.1", localHost: "127.0.0.1")
    static let remote = ConnectionEnds(remoteHost: "10.0.0.9", localHost: "10.0.0.1")

    static func membership(_ voters: [NodeID], address: (NodeID) -> String) -> Membership {
        Membership(voters.map { Member(id: $0, role: .voter, address: address($0)) })
    }

    /// Where a node is: 1 at `a:1`, 2 at `b:2`, and so on.
    static func address(_ node: NodeID) -> String {
        let letter = ["?", "a", "b", "c", "d", "e", "f", "g", "h", "i"][Int(min(node, 9))]
        return "\(letter):\(node)"
    }

    static func membership(_ voters: NodeID...) -> Membership {
        membership(voters, address: address)
    }

    static func hello(_ node: NodeID, _ phase: Phase, met: [NodeID] = []) -> Hello {
        var hello = Hello(node: node, boot: node * 100, phase: phase, advertise: address(node))
        if phase != .blank { hello.identity = identity }
        hello.met = met
        return hello
    }

    /// A member that knows these voters and a leader.
    static func member(_ node: NodeID, of voters: [NodeID], leader: NodeID? = nil) -> Hello {
        var hello = hello(node, .member)
        hello.members = membership(voters, address: address).members
        hello.leader = hello.members.first { $0.id == leader }
        return hello
    }

    static func status(
        _ node: NodeID, _ membership: Membership, leader: NodeID?, commit: LogIndex = 5,
        index: LogIndex = 1
    ) -> RaftStatus {
        RaftStatus(
            id: node, role: leader == node ? .leader : .follower, term: 3, leader: leader,
            commit: commit, applied: commit, lastIndex: commit, durableIndex: commit,
            identity: identity, membership: membership, membershipIndex: index,
            hasCommittedInTerm: leader == node, removedAt: nil, progress: [])
    }
}

/// One node under test: does what it asks for, remembers what it says.
struct Subject {
    var bootstrap: Bootstrap
    var now: Milliseconds = 1000
    var said: [BootstrapLine] = []
    var actions: [Bootstrap.Action] = []
    /// Whether what is to be made durable is so at once.
    var isDiskFast = true

    /// Node 1 at `a:1` unless the directory says another.
    init(
        _ peers: PeerList, _ stored: StoredBootstrapState = StoredBootstrapState(node: 1),
        advertise: Advertise = Advertise(address: "a:1", source: .flags),
        own: [String] = ["a:1"], configure: (inout BootstrapSettings) -> Void = { _ in }
    ) {
        var settings = BootstrapSettings(peers: peers, advertise: advertise, ownAddresses: own)
        configure(&settings)
        bootstrap = Bootstrap(
            stored, settings: settings, boot: 100, fresh: Sample.fresh, now: now)
        drain()
    }

    /// A member of a cluster of these.
    init(memberOf voters: [NodeID], _ peers: PeerList = .absent) {
        self.init(
            peers,
            StoredBootstrapState(
                node: 1, phase: .member, identity: Sample.identity,
                membership: Sample.membership(voters, address: Sample.address)))
    }

    mutating func drain() {
        var next = bootstrap.takeActions()
        while !next.isEmpty {
            for action in next {
                actions.append(action)
                switch action {
                case .say(let line): said.append(line)
                case .persistPledge where isDiskFast: bootstrap.persisted(.pledge, now: now)
                case .persistJoining where isDiskFast: bootstrap.persisted(.joining, now: now)
                default: break
                }
            }
            next = bootstrap.takeActions()
        }
    }

    mutating func hear(
        _ hello: Hello, at address: String?, _ connection: ConnectionEnds = Sample.local
    ) {
        bootstrap.heard(hello, address: address, connection: connection, now: now)
        drain()
    }

    mutating func fail(_ address: String, _ reason: ContactFailure = .refused) {
        bootstrap.unreachable(address, reason: reason, now: now)
        drain()
    }

    mutating func core(_ status: RaftStatus, hasAllocated: Bool = false) {
        bootstrap.core(status, hasAllocated: hasAllocated, now: now)
        drain()
    }

    mutating func run(_ time: Milliseconds) {
        let end = now + time
        while now < end {
            now += 50
            bootstrap.tick(now: now)
            drain()
        }
    }

    var texts: [String] { said.map(\.text) }
    var waiting: [String] { bootstrap.waiting }

    var pledge: Genesis? {
        for case .persistPledge(let genesis) in actions { return genesis }
        return nil
    }

    var joins: [String] {
        actions.compactMap { if case .join(let address, _) = $0 { address } else { nil } }
    }

    var stops: [String] {
        actions.compactMap { if case .stop(_, let message) = $0 { message } else { nil } }
    }

    var quiets: [String] {
        actions.compactMap { if case .quiet(let message) = $0 { message } else { nil } }
    }

    func has(_ action: Bootstrap.Action) -> Bool { actions.contains(action) }
}
