public import Raft

/// Where a node stands, as of its driver's last turn.
public struct Leadership: Sendable, Hashable {
    /// The node's identity.
    public var node: NodeID
    /// What it is in its term.
    public var role = RaftRole.follower
    /// Its term.
    public var term: Term = 0
    /// Whether the term began because a leader gave up: another is about to lead.
    public var isHandover = false
    /// Who leads, with the address that others are told, if known.
    public var leader: Member?
    /// Where the leader is reached from here.
    public var leaderRoute: String?
    /// In a handover, before anybody leads: whoever is expected to.
    public var successor: Member?
    /// This node leads and has committed and applied an entry of its own term, and is not handing
    /// over.
    public var isServing = false
    /// The cluster; `nil` while there is none.
    public var identity: ClusterIdentity?
    /// The newest members in the log.
    public var membership = Membership()
    /// The index of the entry that made them the members.
    public var membershipIndex: LogIndex = 0
    /// Last entry that is committed, applied, and in the log.
    public var commit: LogIndex = 0, applied: LogIndex = 0, lastIndex: LogIndex = 0
    /// Why there is no cluster yet, one line each.
    public var waiting: [String] = []
    /// On a leader: what each other member has.
    public var progress: [RaftStatus.Progress] = []
    /// Measured delays and the timeouts in effect.
    public var timing = RaftTiming()
    /// Whether it stores what its leader commits, without falling behind; true for a leader.
    public var isCurrent = false
    /// Why this node serves no more: removed, of another epoch, storage failure.
    public var stopped: String?
    /// `host:port` this node gives to others.
    public var advertise = ""
    /// On a leader: the members that keep the state machine from its newest format, and why.
    public var upgradeBlockers: [String] = []

    /// A node that knows of nothing yet.
    public init(node: NodeID) { self.node = node }

    /// The parts whose change is worth a call to those who observe.
    struct News: Hashable {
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
        var upgradeBlockers: [String]
    }

    var news: News {
        News(
            role: role, term: term, leader: leader, successor: successor, leaderRoute: leaderRoute,
            isServing: isServing,
            identity: identity, membership: membership, waiting: waiting, stopped: stopped,
            advertise: advertise, upgradeBlockers: upgradeBlockers)
    }
}
