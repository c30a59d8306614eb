/// A Raft protocol message.
///
/// The sender makes a vote or entry durable before it confirms it in a message; see ``Ready``.
public struct Message: Sendable, Hashable {
    /// The sender.
    public var from: NodeID
    /// The recipient.
    public var to: NodeID
    /// The sender's term, or the proposed term in a pre-vote request or grant.
    public var term: Term
    /// The message's type and fields.
    public var body: Body

    /// The message types.
    public enum Body: Sendable, Hashable {
        /// Asks whether the recipient would grant a vote (Ongaro's thesis, 9.6).
        case preVote(lastIndex: LogIndex, lastTerm: Term)
        /// The response to a pre-vote request.
        case preVoteReply(isGranted: Bool)
        /// The RequestVote request.
        ///
        /// `isTransfer` marks a leadership transfer, in which the recipient may vote even though it
        /// has a live leader.
        case vote(lastIndex: LogIndex, lastTerm: Term, isTransfer: Bool)
        /// The RequestVote response.
        case voteReply(isGranted: Bool)
        /// The AppendEntries request, with zero or more entries that follow `previousIndex`.
        case append(
            previousIndex: LogIndex, previousTerm: Term, commit: LogIndex, entries: [Entry])
        /// Confirms that the sender's durable log matches the leader's up to `match`.
        case appended(match: LogIndex)
        /// Rejects an append whose previous entry, at index `rejected`, is missing or has another
        /// term.
        ///
        /// `hintIndex` and `hintTerm` tell the leader where to probe next. `heard` is the last
        /// heartbeat round that the sender had received.
        case appendRejected(
            rejected: LogIndex, hintIndex: LogIndex, hintTerm: Term, heard: UInt64)
        /// The leader's heartbeat; `sequence` numbers the rounds within a term.
        ///
        /// `commit` never exceeds what the receiver is known to have.
        case heartbeat(commit: LogIndex, sequence: UInt64)
        /// The response to a heartbeat round.
        case heartbeatReply(sequence: UInt64)
        /// The InstallSnapshot request, sent when the entries that the recipient needs were
        /// compacted.
        case snapshot(Snapshot)
        /// Tells the target of a leadership transfer to start an election now (thesis, 3.10).
        case timeoutNow
        /// Tells the recipient that entry `index` removed it from the cluster.
        case removed(index: LogIndex)
    }

    /// Creates a message.
    public init(from: NodeID, to: NodeID, term: Term, body: Body) {
        self.from = from
        self.to = to
        self.term = term
        self.body = body
    }
}
