/// A duration, or a reading of a monotonic clock, in milliseconds.
public typealias Milliseconds = UInt64

/// The timeouts and limits of a ``RaftCore``.
public struct RaftSettings: Sendable, Hashable {
    /// The election timeout unless another is configured.
    public static let defaultTimeout: Milliseconds = 300
    /// The heartbeat interval unless another is configured.
    public static let defaultHeartbeat: Milliseconds = 50

    /// Time between two heartbeats of a leader.
    public var heartbeat = RaftSettings.defaultHeartbeat
    /// The minimum election timeout, which grows with measured delays; see ``RaftTiming``.
    ///
    /// A follower starts an election after one to two timeouts without contact. A leader steps down
    /// after one timeout without contact with a quorum.
    public var electionTimeout = RaftSettings.defaultTimeout
    /// The largest measured delay that is taken into account when timeouts are extended.
    ///
    /// Timeouts grow with the measured disk write and round-trip times. A limit of 0 keeps them
    /// fixed.
    public var delayLimit: Milliseconds = 5000
    /// Time between two calls of ``RaftCore/tick(now:)``.
    public var tick: Milliseconds = 10
    /// The maximum size of the entries in one append message.
    public var appendBytes = 1 << 20
    /// The maximum number of entries in one append message.
    public var appendEntries = 128
    /// The maximum number of unacknowledged appends per follower.
    public var appendsInFlight = 64
    /// The size of uncommitted entries above which a leader refuses commands.
    public var uncommittedBytes = 8 << 20
    /// The number of applied entries that log compaction retains.
    public var keptEntries = 8192
    /// The number of applied entries beyond ``keptEntries`` that triggers log compaction.
    public var compactionInterval = 4096
    /// The total size of the applied entries that log compaction retains.
    ///
    /// The log is compacted when its applied entries reach twice this size.
    public var keptBytes = 16 << 20
    /// Bytes of entries that are applied in one step, so that a backlog does not hold up heartbeats.
    public var applyBytes = 256 << 10
    /// Whether this node keeps the cluster from upgrading its replicated state to a newer format.
    ///
    /// See ``FormatSupport``.
    public var holdsUpgrade = false

    /// The defaults.
    public init() {}

    /// The smaller of the configured and the default election timeout.
    ///
    /// It is used for waits that need not grow when an operator raises the election timeout,
    /// because their purpose is not to detect a failed leader.
    var shortTimeout: Milliseconds { min(electionTimeout, RaftSettings.defaultTimeout) }
}

/// A node's role in its current term.
public enum RaftRole: Sendable, Hashable {
    case follower, preCandidate, candidate, leader
}

/// The reason why a proposal was refused; a refused proposal never takes effect.
public enum ProposalRefusal: Error, Sendable, Hashable {
    /// This node is not the leader; `leader` is the current one, if known.
    case notLeader(leader: NodeID?)
    /// A leadership transfer is in progress.
    case transferring
    /// The uncommitted entries have reached their size limit.
    case overloaded
    /// Another membership change is pending, or the leader has not committed an entry in its term.
    case changeUnderWay
    /// The change is invalid, such as removing the last voter or exceeding the member limit.
    case invalidChange(String)
}

/// A membership change, of which only one may be pending at a time.
public enum MembershipChange: Sendable, Hashable {
    /// Adds a non-voting member, which ``promote(_:)`` later makes a voter.
    case addLearner(id: NodeID, address: String)
    /// Turns a learner into a voter; the learner must have caught up with the log.
    case promote(NodeID)
    /// Removes a member.
    case remove(NodeID)
    /// Removes a member and, in the same change, adds the node that took over its address as a
    /// learner.
    case replace(NodeID, with: NodeID, address: String)
    /// Changes a member's address; `version` must be newer than the recorded one.
    case readdress(id: NodeID, address: String, version: UInt64)
}

/// The work that has accumulated since the last call of ``RaftCore/ready()``.
///
/// The caller, known as the driver, must hold back ``sendAfterPersist`` until ``persist`` and all
/// earlier batches are durable.
public struct Ready: Sendable, Hashable {
    /// The batch to write, and then acknowledge with ``RaftCore/persisted(_:now:)``.
    public var persist: PersistBatch?
    /// The messages that may be sent immediately.
    public var send: [Message] = []
    /// The messages to send once all batches issued so far are durable.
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

    /// Creates an empty value.
    public init() {}

    /// Compares all fields.
    public static func == (a: Ready, b: Ready) -> Bool { a.hashed == b.hashed }

    /// Hashes all fields.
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

/// A point-in-time view of a ``RaftCore``.
public struct RaftStatus: Sendable, Hashable {
    /// The node's id.
    public var id: NodeID
    /// The node's role.
    public var role: RaftRole
    /// The current term.
    public var term: Term
    /// Whether the term began with a leadership transfer.
    public var isHandover = false
    /// The leader of the current term, if known.
    public var leader: NodeID?
    /// The candidate that this node voted for in a leadership transfer, until a leader is known.
    public var successor: NodeID?
    /// The indexes of the last committed, applied, appended and persisted entries.
    public var commit, applied, lastIndex, durableIndex: LogIndex
    /// The cluster's id and recovery number, or `nil` if the node belongs to no cluster yet.
    public var identity: ClusterIdentity?
    /// The latest membership in the log, committed or not.
    public var membership: Membership
    /// The index of the entry or snapshot that set ``membership``.
    public var membershipIndex: LogIndex
    /// Whether this node is the leader and has committed an entry in its term, and so may serve.
    public var hasCommittedInTerm: Bool
    /// The index of the entry that removed this node from its cluster, if any.
    public var removedAt: LogIndex?
    /// The progress of the other members; empty unless this node is the leader.
    public var progress: [Progress]
    /// Measured delays and the timeouts in effect.
    public var timing = RaftTiming()
    /// Whether this node keeps up with the leader's commit index; always true for a leader.
    public var isCurrent = false
    /// Whether this leader is giving up leadership because a quorum of followers has much faster
    /// disks.
    public var isOutpaced = false

    /// One follower, as its leader sees it.
    public struct Progress: Sendable, Hashable {
        /// The follower's id.
        public var id: NodeID
        /// The highest index known to be durably replicated on the follower.
        public var match: LogIndex
        /// When the follower last responded in this term, or `nil` if it has not.
        public var lastHeard: Milliseconds?
        /// Whether the follower has responded within ``RaftTiming/responseTimeout``.
        public var isAlive = false
        /// Whether the follower is alive and has all committed entries.
        public var isCaughtUp: Bool
        /// Whether the follower has lost entries that it had acknowledged.
        ///
        /// The cause is a restored backup or a disk that ignores syncs. The member should be
        /// removed and rejoin with a new id.
        public var hasRegressed = false
        /// Whether the follower responds to heartbeats but lags, and has not advanced for seconds.
        public var isStalled = false

        /// Creates a follower's progress.
        public init(id: NodeID, match: LogIndex, lastHeard: Milliseconds?, isCaughtUp: Bool) {
            self.id = id
            self.match = match
            self.lastHeard = lastHeard
            self.isCaughtUp = isCaughtUp
        }
    }
}
