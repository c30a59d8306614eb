/// A node's progress from an empty directory to cluster membership.
public enum Phase: UInt8, Sendable, Hashable {
    /// The node belongs to no cluster yet.
    case blank = 1
    /// The node has irrevocably agreed to found a new cluster.
    ///
    /// It has stored the cluster's first log entry, the ``Genesis``, but has not yet seen a later
    /// entry committed.
    case pledged = 2
    /// The node has durably chosen an existing cluster and waits to be added.
    case joining = 3
    /// The node has become a Raft member.
    case member = 4
    /// The node was removed from its cluster.
    case removed = 5
}

/// The handshake that two masters exchange on every connection, and resend when it changes.
///
/// A peer is identified by its cluster and node id, never by its address.
public struct Hello: Sendable, Hashable {
    /// The sender's node id.
    public var node: NodeID
    /// The boot id, chosen randomly at every start to distinguish processes with the same node id.
    public var boot: UInt64
    /// The sender's phase.
    public var phase: Phase
    /// The sender's cluster, or `nil` while ``phase`` is blank.
    public var identity: ClusterIdentity?
    /// The sender's current term.
    public var term: Term
    /// The index of the sender's last log entry.
    public var lastIndex: LogIndex
    /// The leader known to the sender.
    public var leader: Member?
    /// The members known to the sender.
    public var members: [Member]
    /// The `host:port` that the sender advertises.
    public var advertise: String
    /// The version of ``advertise``; see ``Member/addressVersion``.
    public var addressVersion: UInt64
    /// The address that the sender dialed, or empty if it accepted the connection.
    public var dialedAs: String
    /// The sender's `-peers`, as given.
    ///
    /// A member sends none to the other members if they lead to no master, so that status can warn.
    public var peers: [String]
    /// The sorted ids of nodes that the sender has found through its `-peers`.
    ///
    /// The content depends on the sender's ``phase``:
    ///
    /// - `blank` or `pledged`: the nodes that are also in one of these two phases. The sender
    ///   includes itself if its own address is in `-peers`.
    /// - `member`: the masters that belong to other clusters.
    public var met: [NodeID]
    /// The first log entry, which a pledged sender offers to the other founding members.
    public var genesis: Genesis?
    /// The log index at which this message's recipient was removed from the cluster, if known.
    public var removedYouAt: LogIndex?
    /// The formats that the sender reads, or `nil` if it has left them out; see ``MarkedBootID``.
    public var support: FormatSupport?

    /// The formats that the sender reads, however it has announced them.
    public var formats: FormatSupport { support ?? MarkedBootID.support(in: boot) }

    /// Creates a handshake without cluster or peer information.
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
