/// A node's request to become a Raft member.
///
/// The node repeats the request until its own log lists it as a member.
public struct JoinRequest: Sendable, Hashable {
    /// The sender's node id.
    public var node: NodeID
    /// The sender's boot id; see ``Hello/boot``.
    public var boot: UInt64
    /// The sender's `host:port`, which the leader verifies by dialing it.
    public var address: String
    /// The version of ``address``; see ``Member/addressVersion``.
    public var addressVersion: UInt64
    /// The cluster that the sender has durably chosen.
    public var identity: ClusterIdentity

    /// Creates a request.
    public init(
        node: NodeID, boot: UInt64, address: String, addressVersion: UInt64,
        identity: ClusterIdentity
    ) {
        self.node = node
        self.boot = boot
        self.address = address
        self.addressVersion = addressVersion
        self.identity = identity
    }
}

/// A member's request to change its recorded address.
public struct ReaddressRequest: Sendable, Hashable {
    /// The sender's node id.
    public var node: NodeID
    /// The sender's boot id; see ``Hello/boot``.
    public var boot: UInt64
    /// The new `host:port`, which the leader verifies by dialing it.
    public var address: String
    /// One more than the version of the recorded address.
    public var version: UInt64
    /// The sender's cluster.
    public var identity: ClusterIdentity

    /// Creates a request.
    public init(
        node: NodeID, boot: UInt64, address: String, version: UInt64, identity: ClusterIdentity
    ) {
        self.node = node
        self.boot = boot
        self.address = address
        self.version = version
        self.identity = identity
    }
}

/// The response to a ``JoinRequest`` or a ``ReaddressRequest``.
public enum JoinResponse: Sendable, Hashable {
    /// The change is committed.
    case accepted
    /// The request must go to the leader at `address`.
    case redirect(leader: NodeID, address: String)
    /// The request failed for a transient reason and should be retried soon.
    case retry(reason: String)
    /// The request cannot succeed without an operator's action.
    case refused(reason: String)
    /// Another process with the sender's node id runs at `address`, so one of the two runs on a
    /// copy of the other's directory.
    case duplicate(address: String)
}

/// A Raft membership request from `weed raft` or the SeaweedFS shell.
///
/// It may be sent to any master.
public enum AdminRequest: Sendable, Hashable {
    /// Adds the master at `host:port`, which must not belong to another cluster.
    case add(address: String)
    /// Removes a member.
    case remove(NodeID)
    /// Transfers leadership to a voter, or to the most up-to-date one if `nil`.
    case transfer(NodeID?)
    /// Lists the members.
    case list
}

/// The response to an ``AdminRequest``.
public enum AdminResponse: Sendable, Hashable {
    /// The change has taken effect.
    case ok
    /// The request must go to the leader at `address`.
    case redirect(leader: NodeID, address: String)
    /// The request failed, with a human-readable reason.
    case refused(reason: String)
    /// The members, sorted by id.
    case members([AdminMember])
}

/// A member and its replication progress, for display.
public struct AdminMember: Sendable, Hashable {
    /// The member's id, role and address.
    public var member: Member
    /// Whether the responding master considers this member the leader.
    public var isLeader: Bool
    /// The member's match index, or `nil` in a follower's response.
    public var match: LogIndex?
    /// The time since the leader last heard from the member, or `nil` if it never has.
    ///
    /// A follower's response always has `nil`.
    public var silentFor: Milliseconds?

    /// Creates a member's description.
    public init(member: Member, isLeader: Bool, match: LogIndex?, silentFor: Milliseconds?) {
        self.member = member
        self.isLeader = isLeader
        self.match = match
        self.silentFor = silentFor
    }
}
