import RaftSupport

@testable import Raft

/// Numbers that a seed decides.
struct SeededGenerator: RandomNumberGenerator {
    private var state: UInt64

    init(seed: UInt64) { state = seed }

    mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var z = state
        z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
        return z ^ (z >> 31)
    }
}

/// Masters on one machine that start, dial each other, crash; time is virtual.
///
/// The logs are not simulated: each cluster has one true membership, and a leader whenever a
/// majority of its voters run and are connected.
final class BootstrapWorld: MeetingPlace {
    final class Node: Station {
        let port: Int
        var host = "localhost"
        var peers: PeerList
        var disk: StoredBootstrapState
        var bootstrap: Bootstrap?
        var joinCoordinator: JoinCoordinator?
        var boot: UInt64 = 0
        var core: ClusterIdentity?
        /// Index of the members on its disk, and what it knows to be committed.
        var index: LogIndex = 0
        var commit: LogIndex = 0
        var redials: [Redial] = []
        var said: [String] = []
        var ended: String?
        var id: NodeID { disk.node }
        var address: String { "\(host):\(port)" }

        init(port: Int, peers: PeerList, id: NodeID) {
            self.port = port
            self.peers = peers
            disk = StoredBootstrapState(node: id)
        }
    }

    final class Cluster {
        let identity: ClusterIdentity
        var membership: Membership
        var index: LogIndex = 1
        var commit: LogIndex = 1
        var leader: NodeID?

        init(_ identity: ClusterIdentity, _ membership: Membership) {
            self.identity = identity
            self.membership = membership
        }
    }

    var now: Milliseconds = 0
    var generator: SeededGenerator
    var nodes: [Node] = []
    var links: [Link<Node>] = []
    var clusters: [Cluster] = []
    /// Every pledge that became durable.
    var pledges: [(node: NodeID, genesis: Genesis)] = []
    var lossPercent: UInt64 = 0
    var delay: Milliseconds = 20
    var callers: [Caller] = []
    /// The addresses behind ``sharedName``.
    var published: [String] = []
    /// Whether that name has one address of its own, which passes connections on.
    var isBalanced = false
    static let sharedName = "masters:9333"
    private var events: [(at: Milliseconds, run: () -> Void)] = []

    init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    var elapsed: Milliseconds { now }

    func time(of node: Node) -> Milliseconds { now }

    func isReachable(_ from: Node, _ to: Node) -> Bool { true }

    func backends(of address: String) -> [String] {
        address == Self.sharedName || address == "10.96.0.1:9333" ? published : []
    }

    func lookUp(_ entry: String) -> [String] {
        isBalanced ? ["10.96.0.1"] : published.map { String($0.prefix { $0 != ":" }) }
    }

    func random(_ range: ClosedRange<UInt64>) -> UInt64 {
        UInt64.random(in: range, using: &generator)
    }

    @discardableResult func add(port: Int, peers: PeerList) -> Node {
        let node = Node(port: port, peers: peers, id: random(1...UInt64.max - 1))
        nodes.append(node)
        return node
    }

    func after(_ delay: Milliseconds, _ run: @escaping () -> Void) {
        let at = now + delay
        let position = events.firstIndex { $0.at > at } ?? events.count
        events.insert((at, run), at: position)
    }

    func start(_ node: Node) {
        guard !node.isUp else { return }
        node.boot = random(1...UInt64.max)
        let advertise = Advertise(address: node.address, source: .flags)
        node.ended = nil
        node.core = nil
        node.redials = []
        node.joinCoordinator = JoinCoordinator(node: node.disk.node)
        var settings = BootstrapSettings(
            peers: node.peers, advertise: advertise, ownAddresses: [node.address])
        settings.names = node.peers.addresses.filter { $0 == Self.sharedName }
        node.bootstrap = Bootstrap(
            node.disk, settings: settings, boot: node.boot, fresh: ClusterID(using: &generator),
            now: now)
        drain(node)
    }

    func kill(_ node: Node) {
        node.bootstrap = nil
        node.joinCoordinator = nil
        node.core = nil
        closeLinks(of: node)
    }

    /// A new disk, hence a new identity.
    func wipe(_ node: Node) {
        node.disk = StoredBootstrapState(node: random(1...UInt64.max - 1))
        node.index = 0
        node.commit = 0
    }

    /// Runs until a condition holds; whether it did in that time.
    @discardableResult
    func run(_ time: Milliseconds, until isDone: () -> Bool = { false }) -> Bool {
        let end = now + time
        while now < end {
            now += 5
            while let event = events.first, event.at <= now {
                events.removeFirst()
                event.run()
            }
            lead()
            for node in nodes where node.isUp {
                if now.isMultiple(of: 50) { report(node) }
                dial(node)
                talk(node)
            }
            if isDone() { return true }
        }
        return isDone()
    }

    func node(_ id: NodeID) -> Node? { nodes.first { $0.disk.node == id && $0.isUp } }

    func isConnected(_ a: NodeID, _ b: NodeID) -> Bool {
        a == b
            || links.contains {
                let ends = ($0.from.disk.node, $0.to.disk.node)
                return (ends == (a, b) || ends == (b, a)) && $0.told.from != nil
            }
    }

    /// All run in one cluster, as voters, and know its leader.
    var isOneCluster: Bool {
        guard let cluster = clusters.first(where: { $0.leader != nil }) else { return false }
        return nodes.allSatisfy {
            $0.isUp && $0.disk.phase == .member && $0.disk.identity == cluster.identity
                && cluster.membership.isVoter($0.disk.node)
        }
    }

    /// Clusters that have done anything.
    var living: [Cluster] { clusters.filter { $0.commit >= 2 } }
}
