/// Where a node stands between an empty directory and a cluster.
public enum Phase: UInt8, Sendable, Hashable {
    /// Belongs to no cluster, has promised nothing.
    case blank = 1
    /// Has durably chosen one ``Genesis``, for ever; nothing beyond entry 1 is committed yet.
    case pledged = 2
    /// Has durably chosen a cluster and waits to be made its member.
    case joining = 3
    /// Has been a member.
    case member = 4
    /// Was removed from its cluster.
    case removed = 5
}

/// What two masters tell each other before anything else, on every connection, in both directions,
/// and again when it changes.
///
/// Addresses are hints; whoever proves cluster and node id is answered.
public struct Hello: Sendable, Hashable {
    /// Who speaks.
    public var node: NodeID
    /// Random, made at every start, so that two processes with one directory's id are told apart.
    public var boot: UInt64
    /// How far the speaker has come.
    public var phase: Phase
    /// `nil` while ``phase`` is blank.
    public var identity: ClusterIdentity?
    /// The newest term the speaker has seen.
    public var term: Term
    /// The last entry of its log.
    public var lastIndex: LogIndex
    /// The leader as far as known, with its address.
    public var leader: Member?
    /// The members as far as known.
    public var members: [Member]
    /// `host:port` at which the speaker wants to be reached.
    public var advertise: String
    /// The version of that announcement; see ``Member/addressVersion``.
    public var addressVersion: UInt64
    /// The address under which the speaker reached the other side; empty when it was dialed itself.
    public var dialedAs: String
    /// The speaker's `-peers`, as given.
    public var peers: [String]
    /// Blank or pledged nodes the speaker has met at its `-peers`, sorted; itself included if it is
    /// in its `-peers`.
    ///
    /// From a member: the masters of other clusters that answer at its `-peers`.
    public var met: [NodeID]
    /// What a pledged node has pledged to; it offers that to the others.
    public var genesis: Genesis?
    /// Index at which the *receiver* was removed, when the speaker knows that.
    public var removedYouAt: LogIndex?

    /// The Hello of a node that knows nobody.
    public init(node: NodeID, boot: UInt64, phase: Phase, advertise: String) {
        self.node = node
        self.boot = boot
        self.phase = phase
        self.advertise = advertise
        term = 0
        lastIndex = 0
        members = []
        addressVersion = 0
        dialedAs = ""
        peers = []
        met = []
    }
}
