public import Raft

/// The status that a ``RaftNode`` publishes to other threads.
public struct Leadership: Sendable, Hashable {
    /// The node's id.
    public var node: NodeID
    /// The node's role.
    public var role = RaftRole.follower
    /// The current term.
    public var term: Term = 0
    /// Whether the term began with a leadership transfer.
    public var isHandover = false
    /// The leader, if known, with the address to give to clients.
    public var leader: Member?
    /// The address at which this node reaches the leader.
    public var leaderRoute: String?
    /// The expected next leader during a leadership transfer.
    public var successor: Member?
    /// Whether this node is the leader, has applied an entry of its term, and is not transferring
    /// leadership.
    public var isServing = false
    /// The cluster's identity, or `nil` until this node belongs to a cluster.
    public var identity: ClusterIdentity?
    /// The latest membership in the log.
    public var membership = Membership()
    /// The index of the entry that set ``membership``.
    public var membershipIndex: LogIndex = 0
    /// The index of the last committed entry.
    public var commit: LogIndex = 0
    /// The index of the last applied entry.
    public var applied: LogIndex = 0
    /// The index of the last appended entry.
    public var lastIndex: LogIndex = 0
    /// The messages that explain why the node is waiting or needs attention.
    public var waiting: [String] = []
    /// The progress of the other members; empty unless this node is the leader.
    public var progress: [RaftStatus.Progress] = []
    /// Measured delays and the timeouts in effect.
    public var timing = RaftTiming()
    /// Whether this node keeps up with the leader's commit index; always true for a leader.
    public var isCurrent = false
    /// Why this node stopped serving, such as removal from the cluster or a storage failure.
    public var stopped: String?
    /// The `host:port` that this node advertises.
    public var advertise = ""
    /// The ``ReplicatedState/formatLevel`` of the applied state.
    package var formatLevel: UInt8 = 0
    /// On a leader, a message for each master that keeps the state from its newest format.
    package var upgradeBlockers: [String] = []

    /// Creates the initial status of a node.
    public init(node: NodeID) { self.node = node }

    /// The fields whose change is reported to observers.
    struct ObservedState: Hashable {
        var role: RaftRole
        var term: Term
        var leader, successor: Member?
        var leaderRoute: String?
        var isServing: Bool
        var identity: ClusterIdentity?
        var membership: Membership
        var waiting: [String]
        var stopped: String?
        var advertise: String
        var formatLevel: UInt8
        var upgradeBlockers: [String]
    }

    var observedState: ObservedState {
        ObservedState(
            role: role, term: term, leader: leader, successor: successor, leaderRoute: leaderRoute,
            isServing: isServing,
            identity: identity, membership: membership, waiting: waiting, stopped: stopped,
            advertise: advertise, formatLevel: formatLevel, upgradeBlockers: upgradeBlockers)
    }
}
