/// The Raft algorithm: leader election, log replication and membership changes (Ongaro and
/// Ousterhout 2014; Ongaro's thesis).
///
/// The core is deterministic and has no clock, I/O or locks. Its owner, the driver, passes in
/// messages and the time, and then carries out the work that ``ready()`` returns.
public struct RaftCore: Sendable {
    let id: NodeID
    let settings: RaftSettings
    /// The cluster's recovery number, which increases with each `weed raft recover`.
    ///
    /// This node does not campaign while the latest membership in its log is from an earlier
    /// recovery number. The driver raises it if the cluster is recovered while this node is
    /// joining.
    package var recoveryNumber: UInt64
    var random: SplitMix64
    /// The latest time passed to any call.
    var now: Milliseconds
    var lastTick: Milliseconds

    var term: Term { didSet { assert(term >= oldValue, "the term never falls") } }
    var vote: NodeID
    var commit: LogIndex { didSet { assert(commit >= oldValue, "the commit index never falls") } }
    var log: EntryLog
    var history: MembershipHistory
    var persistence: Persistence
    var delays: Delays

    var role = RaftRole.follower
    var leader: NodeID?
    /// When the last message from the leader arrived.
    var leaderHeard: Milliseconds = 0
    var electionDeadline: Milliseconds = 0
    /// The time until which a restarted node refuses votes, to give the leader time to reach it.
    var votesHeldUntil: Milliseconds = 0
    /// Whether this term began with a leadership transfer.
    var isHandover = false
    /// The voters that have granted the current vote or pre-vote.
    var granted: [NodeID] = []
    /// The votes of this term's timed-out election, kept in case a late vote completes the quorum.
    var timedOutVotes: [NodeID]?
    /// When this node's own vote became durable and its vote requests were sent.
    var votedAt: Milliseconds = 0
    var catchUp = CatchUp()
    /// On a follower, the highest index known to match the leader's log.
    var leaderMatch: LogIndex = 0
    /// On a follower, the last heartbeat round received in this term.
    var heardRound: UInt64 = 0
    var removedAt: LogIndex?
    /// Whether this node may campaign although it is a learner; see `mayCampaign`.
    ///
    /// The flag is cleared when a leader becomes known.
    var mayCampaignAsLearner = false

    var leadership = LeaderProgress()

    /// The index of the last entry handed to the state machine.
    ///
    /// `appliedIndex` is the last index that the state machine has confirmed as applied.
    var applying: LogIndex
    var appliedIndex: LogIndex
    /// A durable snapshot that the next ``ready()`` hands to the driver, to install in the state
    /// machine.
    var install: Snapshot?
    var compactAsked: LogIndex = 0

    var out = Outbox()
    var shown: ReportedStatus?

    /// The output accumulated for the next ``ready()``.
    struct Outbox: Sendable {
        var send: [Message] = []
        var afterPersist: [Message] = []
        var wantSnapshot: [NodeID] = []
    }

    /// Creates a core from the node's durable state.
    ///
    /// A joining node has an empty image and does not campaign. A sole voter campaigns immediately.
    /// The driver must have loaded `image.snapshot` into the state machine, and calls
    /// ``applied(_:)`` if the state machine is ahead of it.
    ///
    /// - Parameters:
    ///   - recoveryNumber: The stored recovery number. A node whose log `weed raft recover`
    ///     cleared does not campaign until it has received the entry that began this recovery
    ///     number.
    ///   - seed: The seed for randomized election timeouts.
    ///   - now: The present time.
    /// - Throws: If an entry cannot be decoded or the log is inconsistent.
    public init(
        id: NodeID, image: LogImage, recoveryNumber: UInt64 = 0,
        settings: RaftSettings = RaftSettings(),
        seed: UInt64, now: Milliseconds
    ) throws(RaftCodingError) {
        (log, history) = try RaftCore.restore(image)
        self.id = id
        self.recoveryNumber = recoveryNumber
        self.settings = settings
        self.now = now
        random = SplitMix64(seed: seed)
        lastTick = now
        delays = Delays(limit: settings.delayLimit)
        var hardState = image.hardState
        persistence = Persistence(lastIndex: log.lastIndex, hardState: hardState)
        if hardState.term < log.lastTerm { hardState.vote = 0 }
        term = max(hardState.term, log.lastTerm)
        vote = hardState.vote
        commit = max(hardState.commit, image.snapshot?.index ?? 0)
        applying = image.snapshot?.index ?? 0
        appliedIndex = applying
        guard commit <= log.lastIndex else {
            throw .invalid(
                what: "the stored log", field: "its end",
                value: "\(log.lastIndex), entries up to \(commit) were committed")
        }
        noteRemoval(from: 0)
        resetElectionTimer()
        let isAlone = history.latest.membership.voters == [id]
        if term > 1, !isAlone { votesHeldUntil = now + settings.shortTimeout }
        if isAlone, mayCampaign { campaign(isTransfer: false) }
    }

    /// Rebuilds the log and its memberships.
    ///
    /// Entries that the snapshot covers are kept, because lagging followers may need them.
    private static func restore(
        _ image: LogImage
    ) throws(RaftCodingError) -> (EntryLog, MembershipHistory) {
        let snapshot = image.snapshot
        var entries = image.entries[...]
        var log = EntryLog(baseIndex: snapshot?.index ?? 0, baseTerm: snapshot?.term ?? 0)
        if let snapshot, let first = entries.first, first.index <= snapshot.index {
            if (entries.last?.index ?? 0) < snapshot.index {
                entries = []
            } else {
                log = EntryLog(baseIndex: first.index, baseTerm: first.term)
                entries.removeFirst()
            }
        }
        var history = MembershipHistory()
        if let snapshot {
            history = MembershipHistory(
                .init(
                    index: snapshot.index, identity: snapshot.identity,
                    membership: snapshot.membership))
        }
        for entry in entries {
            guard entry.index == log.lastIndex + 1, entry.term >= log.lastTerm else {
                throw .invalid(
                    what: "the stored log", field: "the entry after \(log.lastIndex)",
                    value: "entry \(entry.index) of term \(entry.term)")
            }
            if entry.index > (snapshot?.index ?? 0), let record = try history.record(for: entry) {
                history.append(record)
            }
            log.append(entry)
        }
        if let snapshot, log.term(at: snapshot.index) != snapshot.term {
            throw .invalid(
                what: "the stored log", field: "the entry at its snapshot's index",
                value: "\(snapshot.index) of another term than \(snapshot.term)")
        }
        return (log, history)
    }

    /// Advances the election and heartbeat timers.
    public mutating func tick(now: Milliseconds) {
        advance(now)
        lastTick = self.now
        if role == .leader {
            tickLeader()
        } else if self.now >= electionDeadline {
            electionTimedOut()
        }
    }

    /// Tells the core that the driver did not run for more than two ticks, as when the process was
    /// suspended.
    ///
    /// The timers count the whole pause as one tick. Call this before ``tick(now:)``, and before
    /// passing the messages that arrived during the pause to ``receive(_:now:)``.
    public mutating func pause(now: Milliseconds) {
        advance(now)
        let away = self.now - lastTick
        if away > Delays.pause { delays.resumedAt = self.now }
        lastTick = self.now
        leadership.measuredFrom = leadership.sequence + 1
        guard away > settings.tick else { return }
        let gap = away - settings.tick
        let latest = self.now + 2 * max(electionTimeout, retryTimeout)
        electionDeadline = max(electionDeadline, min(electionDeadline + gap, latest))
        leadership.shift(by: gap, now: self.now, timeout: timing.transferTimeout)
        persistence.shift(by: gap, now: self.now)
    }

    /// Records that a batch and all earlier ones are durable.
    public mutating func persisted(_ batch: UInt64, now: Milliseconds) {
        advance(now)
        let busySince = persistence.busySince
        let wasVoting = isVotePending
        if let snapshot = persistence.acknowledge(batch, log: log, now: self.now) {
            install = snapshot
        }
        if let busySince, !wasJustPaused { delays.sync.record(self.now - busySince, now: self.now) }
        if wasVoting, !isVotePending, leader == nil {
            // A vote is sent only once it is durable, so the election timer starts now.
            votedAt = self.now
            resetElectionTimer()
        }
        let durable = persistence.durableHardState
        if role == .candidate, durable.term == term, durable.vote == id {
            recordVote(of: id)
        }
        if role == .leader { advanceCommit() }
    }

    /// Records that the state machine has applied the entries up to `index`.
    ///
    /// At startup `index` may exceed the commit index. The commit index then advances, since only
    /// committed entries are ever applied.
    public mutating func applied(_ index: LogIndex) {
        let index = min(index, log.lastIndex)
        appliedIndex = max(appliedIndex, index)
        applying = max(applying, index)
        if index > commit { setCommit(index) }
    }

    /// Returns a snapshot of the encoded state, with the term, identity and membership as of
    /// `index`.
    ///
    /// Returns `nil` unless `index` is applied and still in the log.
    public func makeSnapshot(
        index: LogIndex, state: [UInt8], pages: [UInt64: [UInt8]] = [:]
    ) -> Snapshot? {
        guard index > 0, index <= appliedIndex, let term = log.term(at: index) else { return nil }
        let record = history.asOf(index)
        guard let identity = record.identity else { return nil }
        return Snapshot(
            index: index, term: term, identity: identity, membership: record.membership,
            state: state, pages: pages)
    }

    /// Discards the entries up to `index`, which a durable snapshot must cover.
    public mutating func compacted(to index: LogIndex) {
        let index = min(index, appliedIndex)
        log.compact(to: index)
        history.compact(to: index)
    }

    /// The current term if this node is the leader, otherwise `nil`.
    public var ledTerm: Term? { role == .leader ? term : nil }

    /// Whether an entry of the current term is known to be committed, so that the leader can serve.
    public var isTermSettled: Bool { log.term(at: commit) == term }

    /// The node's current status.
    public var status: RaftStatus {
        let latest = history.latest
        let isLeader = role == .leader
        return RaftStatus(
            id: id, role: role, term: term, isHandover: isHandover, leader: leader,
            successor: isHandover && leader == nil && ![0, id].contains(vote) ? vote : nil,
            commit: commit, applied: appliedIndex, lastIndex: log.lastIndex,
            durableIndex: persistence.durableIndex, identity: latest.identity,
            membership: latest.membership, membershipIndex: latest.index,
            hasCommittedInTerm: hasCommittedInTerm, removedAt: removedAt,
            progress: isLeader ? leadership.peers.map(progress) : [], timing: timing,
            isCurrent: isLeader || (leader != nil && catchUp.isCurrent(now: now)),
            isOutpaced: isLeader && leadership.isOutpaced)
    }

    private func progress(_ peer: Peer) -> RaftStatus.Progress {
        var progress = RaftStatus.Progress(
            id: peer.id, match: peer.match, lastHeard: peer.isHeard ? peer.alive : nil,
            isCaughtUp: isCaughtUp(peer))
        progress.isAlive = peer.isHeard && isAlive(peer)
        progress.hasRegressed = peer.hasRegressed
        progress.isStalled = progress.isAlive && now - peer.advancedAt >= RaftTiming.stall
        return progress
    }

    func isCaughtUp(_ peer: Peer) -> Bool {
        !peer.hasRegressed && peer.isHeard && isAlive(peer) && peer.match >= commit && commit > 0
    }

    func isAlive(_ peer: Peer) -> Bool { now - peer.alive < responseTimeout }

    mutating func advance(_ time: Milliseconds) { now = max(now, time) }
}
