/// Raft (Ongaro, Ousterhout 2014; Ongaro's thesis): elections, the replicated log, its members.
///
/// Pure: no clock, no I/O, no task, no lock; the same calls lead to the same results, everywhere.
/// What is to be done is asked for with ``ready()`` after each call or group of calls.
public struct RaftCore: Sendable {
    let id: NodeID
    let settings: RaftSettings
    /// That of the cluster this node belongs to now; what entries of an earlier one say of votes is over.
    let epoch: UInt64
    var random: SplitMix64
    /// The newest time any call brought.
    var now: Milliseconds
    var lastTick: Milliseconds

    var term: Term
    var vote: NodeID
    var commit: LogIndex
    var log: EntryLog
    var history: MembershipHistory
    var persistence: Persistence
    var delays: Delays

    var role = RaftRole.follower
    var leader: NodeID?
    /// When the leader was heard of last.
    var leaderHeard: Milliseconds = 0
    var electionDeadline: Milliseconds = 0
    /// A restarted node waits for its leader's heartbeat before it helps to depose it.
    var votesHeldUntil: Milliseconds = 0
    /// Whether a leader that gave up had this term begun.
    var isHandover = false
    /// Those who grant this election or the question for it, each once.
    var granted: [NodeID] = []
    /// As a pre-candidate whose election timed out: the votes it had by then in this term.
    var lapsedVotes: [NodeID]?
    /// When this node's own vote became durable, and its vote requests left.
    var votedAt: Milliseconds = 0
    var catchUp = CatchUp()
    /// As a follower: up to here the log is known to equal the leader's.
    var leaderMatch: LogIndex = 0
    /// As a follower: the last heartbeat round of this term's leader that arrived.
    var heardRound: UInt64 = 0
    var removedAt: LogIndex?
    /// As a learner: nobody else can lead as far as is known; until a leader is heard of.
    var isCalledUpon = false

    var leadership = Leadership()

    /// Entries given to the state machine, and those it has taken.
    var applying: LogIndex
    var appliedIndex: LogIndex
    /// A durable snapshot that the state machine is to install.
    var install: Snapshot?
    var compactAsked: LogIndex = 0

    var out = Outbox()
    var shown: Shown?

    /// What has gathered for the next ``ready()``.
    struct Outbox: Sendable {
        var send: [Message] = []
        var afterPersist: [Message] = []
        var wantSnapshot: [NodeID] = []
    }

    /// A core that goes on from what is durable.
    ///
    /// An empty image is a node that is being joined to a cluster: it never campaigns. A lone voter
    /// campaigns at once. The driver has put `image.snapshot` into the state machine; if that is
    /// further on, it says so with ``applied(_:)``.
    ///
    /// - Parameters:
    ///   - epoch: The one that the node's directory names. After a forced recovery an emptied node is filled
    ///     with the whole log, and until it holds the entry that began this epoch it never campaigns.
    ///   - seed: Feeds the generator of election timeouts.
    ///   - now: The present time.
    /// - Throws: A membership or genesis entry that cannot be read, an unknown type of entry, or a
    ///   log that does not hang together.
    public init(
        id: NodeID, image: LogImage, epoch: UInt64 = 0, settings: RaftSettings = RaftSettings(),
        seed: UInt64, now: Milliseconds
    ) throws(RaftCodingError) {
        (log, history) = try RaftCore.restore(image)
        self.id = id
        self.epoch = epoch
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

    /// The log and its memberships; entries that the snapshot covers stay for followers that lag.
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
            if entry.index > snapshot?.index ?? 0, let record = try history.record(for: entry) {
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

    /// Time has passed.
    public mutating func tick(now: Milliseconds) {
        advance(now)
        lastTick = self.now
        if role == .leader {
            tickLeader()
        } else if self.now >= electionDeadline {
            electionTimedOut()
        }
    }

    /// The caller has been away for more than two ticks: of the time it was away one tick counts.
    ///
    /// To be called before what arrived meanwhile is given to ``receive(_:now:)``, and before
    /// ``tick(now:)``.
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

    /// Storage has made a batch durable, and all before it.
    public mutating func persisted(_ batch: UInt64, now: Milliseconds) {
        advance(now)
        let (busySince, wasVoting) = (persistence.busySince, isVotePending)
        if let snapshot = persistence.acknowledge(batch, log: log, now: self.now) {
            install = snapshot
        }
        if let busySince, !wasJustPaused { delays.sync.record(self.now - busySince, now: self.now) }
        if wasVoting, !isVotePending, leader == nil {
            // Only now do the others hear of the vote.
            votedAt = self.now
            resetElectionTimer()
        }
        let durable = persistence.durableHardState
        if role == .candidate, durable.term == term, durable.vote == id {
            recordVote(of: id)
        }
        if role == .leader { advanceCommit() }
    }

    /// The state machine has applied up to an index.
    ///
    /// Right after the start this may be more than the core has given it: what it has applied
    /// before was committed.
    public mutating func applied(_ index: LogIndex) {
        let index = min(index, log.lastIndex)
        appliedIndex = max(appliedIndex, index)
        applying = max(applying, index)
        if index > commit { setCommit(index) }
    }

    /// Around the state machine's bytes: term, identity and members as of `index`, which must be
    /// applied and still in the log; otherwise `nil`.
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

    /// A snapshot at this index or a later one is durable: entries up to here may be forgotten.
    public mutating func compacted(to index: LogIndex) {
        let index = min(index, appliedIndex)
        log.compact(to: index)
        history.compact(to: index)
    }

    /// The term that this node leads.
    public var ledTerm: Term? { role == .leader ? term : nil }

    /// Whether an entry of the present term is known to be committed here: its leader can serve.
    public var isTermSettled: Bool { log.term(at: commit) == term }

    /// What others may know.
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
            isCurrent: isLeader || leader != nil && catchUp.isCurrent(now: now),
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
