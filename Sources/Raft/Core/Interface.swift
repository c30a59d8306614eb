/// Milliseconds of a clock that never goes back; only differences mean something.
public typealias Milliseconds = UInt64

/// Times and limits of a core.
public struct RaftSettings: Sendable, Hashable {
    /// The election timeout unless another is configured.
    public static let defaultTimeout: Milliseconds = 300
    /// The heartbeat interval unless another is configured.
    public static let defaultHeartbeat: Milliseconds = 50

    /// Time between two heartbeats of a leader.
    public var heartbeat = RaftSettings.defaultHeartbeat
    /// A follower that hears nothing waits between this and twice this for an election; a leader
    /// that hears from no quorum for this long steps down.
    ///
    /// It is the lower bound: see ``RaftTiming``.
    public var electionTimeout = RaftSettings.defaultTimeout
    /// The longest write or round trip that timeouts follow; 0 keeps them fixed.
    public var delayLimit: Milliseconds = 5000
    /// Time between two calls of ``RaftCore/tick(now:)``.
    public var tick: Milliseconds = 10
    /// Bytes of entries in one append.
    public var appendBytes = 1 << 20
    /// Entries in one append.
    public var appendEntries = 128
    /// Appends on their way to one follower.
    public var appendsInFlight = 64
    /// Bytes of entries a leader holds that are not committed; the no-op always fits.
    public var uncommittedBytes = 8 << 20
    /// Entries that stay in the log behind the last applied one.
    public var keptEntries = 8192
    /// Entries more than that after which the log is compacted.
    public var compactionInterval = 4096
    /// Bytes of applied entries that stay in the log; it is compacted at twice as many.
    public var keptBytes = 16 << 20
    /// Bytes of entries that are applied in one step, so that a backlog does not hold up heartbeats.
    public var applyBytes = 256 << 10
    /// Keeps the cluster from moving to a newer format; see ``FormatSupport``.
    public var holdsUpgrade = false

    /// The defaults.
    public init() {}

    /// For waits that do not detect a leader's failure, which a long timeout must not prolong.
    var shortTimeout: Milliseconds { min(electionTimeout, RaftSettings.defaultTimeout) }
}

/// What a node is in its term.
public enum RaftRole: Sendable, Hashable {
    case follower, preCandidate, candidate, leader
}

/// Why a proposal was not taken; nothing of it will ever take effect.
public enum ProposalRefusal: Error, Sendable, Hashable {
    /// Another node leads, if that is known.
    case notLeader(leader: NodeID?)
    /// Leadership is being handed over.
    case transferring
    /// Too many bytes wait for a majority.
    case overloaded
    /// Another membership change is under way, or this leader has committed nothing yet.
    case changeUnderWay
    /// The change makes no sense: a member that is not there, an eighth, the last voter.
    case invalidChange(String)
}

/// One change of the membership; one at a time.
public enum MembershipChange: Sendable, Hashable {
    /// A node that gets the log, and becomes a voter by ``promote(_:)``.
    case addLearner(id: NodeID, address: String)
    /// A learner that has caught up gets a vote.
    case promote(NodeID)
    /// A member leaves.
    case remove(NodeID)
    /// A member leaves, and a node that answers at its address becomes a learner in its place.
    case replace(NodeID, with: NodeID, address: String)
    /// A member is reached elsewhere; an announcement older than the recorded one is refused.
    case readdress(id: NodeID, address: String, version: UInt64)
}

/// What a core wants done since it was last asked.
///
/// The order law: nothing in ``sendAfterPersist`` leaves before ``persist`` (and every earlier
/// batch) is durable; what is in ``send`` may leave at once.
public struct Ready: Sendable, Hashable {
    /// To be made durable; acknowledged with ``RaftCore/persisted(_:now:)``.
    public var persist: PersistBatch?
    /// May leave at once.
    public var send: [Message] = []
    /// Leaves when the batch is durable; at once when there is no batch and none is outstanding.
    public var sendAfterPersist: [Message] = []
    /// A snapshot to install in the state machine, before ``apply``.
    public var install: Snapshot?
    /// Committed and locally durable entries, in order; acknowledged with
    /// ``RaftCore/applied(_:)``.
    public var apply: [Entry] = []
    /// Followers that need a snapshot; the driver calls
    /// ``RaftCore/send(_:to:)`` with the state machine's present state.
    public var wantSnapshot: [NodeID] = []
    /// The log may be compacted up to here once a snapshot of the state machine at this index or
    /// later is durable; see ``RaftCore/compacted(to:)``.
    public var compact: LogIndex?
    /// Whether leader, term, role or membership changed.
    public var isStatusChanged = false

    /// Nothing to do.
    public init() {}

    /// Equal in all parts.
    public static func == (a: Ready, b: Ready) -> Bool { a.hashed == b.hashed }

    /// Hashes all parts.
    public func hash(into hasher: inout Hasher) { hasher.combine(hashed) }

    private var hashed: Hashed {
        Hashed(
            persist: persist, send: send, sendAfterPersist: sendAfterPersist, install: install,
            apply: apply, wantSnapshot: wantSnapshot, compact: compact,
            isStatusChanged: isStatusChanged)
    }

    private struct Hashed: Hashable {
        var persist: PersistBatch?
        var send, sendAfterPersist: [Message]
        var install: Snapshot?
        var apply: [Entry]
        var wantSnapshot: [NodeID]
        var compact: LogIndex?
        var isStatusChanged: Bool
    }
}

/// What others may know of a node.
public struct RaftStatus: Sendable, Hashable {
    /// Whose status it is.
    public var id: NodeID
    /// What it is in its term.
    public var role: RaftRole
    /// The newest term it has seen.
    public var term: Term
    /// Whether the term began because a leader gave up: another is about to lead.
    public var isHandover = false
    /// Whoever leads this term, if known.
    public var leader: NodeID?
    /// In a handover, before anybody leads: whom this node has voted for.
    public var successor: NodeID?
    /// Known to be committed; applied; in the log; in the log and on disk.
    public var commit, applied, lastIndex, durableIndex: LogIndex
    /// `nil` for a node that belongs to no cluster yet.
    public var identity: ClusterIdentity?
    /// The newest members in the log, committed or not.
    public var membership: Membership
    /// The index of the entry that made ``membership``; a snapshot's, if that brought it.
    public var membershipIndex: LogIndex
    /// Whether this leader has committed an entry of its own term: then it may serve.
    public var hasCommittedInTerm: Bool
    /// The index that removed this node from its cluster.
    public var removedAt: LogIndex?
    /// On a leader: what each other member has, and when it was last heard of.
    public var progress: [Progress]
    /// Measured delays and the timeouts in effect.
    public var timing = RaftTiming()
    /// Whether it stores what its leader commits, without falling behind; true for a leader.
    public var isCurrent = false
    /// Whether this leader hands over because a quorum of the others writes much faster.
    public var isOutpaced = false

    /// One follower, as its leader sees it.
    public struct Progress: Sendable, Hashable {
        /// Which member.
        public var id: NodeID
        /// It holds the log up to here, durably.
        public var match: LogIndex
        /// When it was heard of last, in this leader's term; `nil` for never.
        public var lastHeard: Milliseconds?
        /// Was heard of within an election's time.
        public var isAlive = false
        /// Holds everything that is committed, and is heard of.
        public var isCaughtUp: Bool
        /// Has denied entries that it had acknowledged: a disk that lies, or a restored backup.
        ///
        /// It should be removed and come back with a new id.
        public var hasRegressed = false
        /// Answers heartbeats, but has stored none of the entries it lacks for seconds.
        public var isStalled = false

        /// The state of a member.
        public init(id: NodeID, match: LogIndex, lastHeard: Milliseconds?, isCaughtUp: Bool) {
            self.id = id
            self.match = match
            self.lastHeard = lastHeard
            self.isCaughtUp = isCaughtUp
        }
    }
}
