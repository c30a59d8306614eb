extension RaftCore {
    /// So many elections nobody can have missed: a term further on is made up, and would leave too
    /// few for the next ones.
    static let termLeap: Term = 1 << 32

    /// A message has arrived.
    ///
    /// - Throws: An entry of an unknown type, a membership or genesis that cannot be read, or a
    ///   message that no correct cluster sends: the node must halt.
    public mutating func receive(
        _ message: Message, now: Milliseconds
    ) throws(RaftCodingError) {
        advance(now)
        guard message.to == id, message.from != id, message.from != 0 else { return }
        if case .removed(let index) = message.body {
            wasRemoved(at: index)
            return
        }
        guard isWorthReading(message),
            message.term <= term || message.term - term < RaftCore.termLeap
        else { return }
        if message.term > term {
            guard newerTerm(message) else { return }
        } else if message.term < term {
            answerOlderTerm(message)
            return
        }
        try dispatch(message)
    }

    /// Answers of nodes that are no members count for nothing, whatever term they name.
    private func isWorthReading(_ message: Message) -> Bool {
        switch message.body {
        case .preVoteReply, .voteReply, .appended, .appendRejected, .heartbeatReply:
            history.latest.membership[message.from] != nil
        case .preVote, .vote, .append, .heartbeat, .snapshot, .timeoutNow, .removed: true
        }
    }

    /// A message of a newer term: whether it is to be looked at any further.
    private mutating func newerTerm(_ message: Message) -> Bool {
        switch message.body {
        case .preVote, .preVoteReply(isGranted: true):
            // The term is one that may come to be.
            return true
        case .vote(let lastIndex, let lastTerm, let isTransfer):
            if isStranger(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
                tellRemoved(message.from)
                return false
            }
            guard isTransfer || !isLoyal(against: message.from) else { return false }
            become(.follower, term: message.term, leader: nil)
            isHandover = isTransfer
        case .append, .heartbeat, .snapshot, .timeoutNow:
            become(.follower, term: message.term, leader: message.from)
        case .preVoteReply, .voteReply, .appended, .appendRejected, .heartbeatReply, .removed:
            become(.follower, term: message.term, leader: nil)
        }
        return true
    }

    /// A message of an older term: its sender is told of the newer one, or it would stay behind for
    /// ever, a leader whom this node cannot follow.
    private mutating func answerOlderTerm(_ message: Message) {
        switch message.body {
        case .append, .heartbeat, .snapshot:
            reply(.heartbeatReply(sequence: 0), to: message.from)
        case .preVote(let lastIndex, let lastTerm):
            if isStranger(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
                tellRemoved(message.from)
            } else {
                reply(.preVoteReply(isGranted: false), to: message.from)
            }
        case .vote(let lastIndex, let lastTerm, _):
            if isStranger(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
                tellRemoved(message.from)
            } else {
                reply(.voteReply(isGranted: false), to: message.from)
            }
        case .preVoteReply, .voteReply, .appended, .appendRejected, .heartbeatReply, .timeoutNow,
            .removed:
            break
        }
    }

    private mutating func dispatch(_ message: Message) throws(RaftCodingError) {
        switch message.body {
        case .preVote(let lastIndex, let lastTerm):
            askedForPreVote(message, lastIndex: lastIndex, lastTerm: lastTerm)
        case .preVoteReply(let isGranted):
            preVoteAnswered(message, isGranted: isGranted)
        case .vote(let lastIndex, let lastTerm, let isTransfer):
            askedForVote(
                message, lastIndex: lastIndex, lastTerm: lastTerm, isTransfer: isTransfer)
        case .voteReply(let isGranted):
            if isGranted { voteGranted(by: message.from) }
        case .append(let previousIndex, let previousTerm, let commit, let entries):
            try followLeader(message)
            catchUp.aim(at: commit, now: now)
            try append(
                from: message.from, previousIndex: previousIndex, previousTerm: previousTerm,
                commit: commit, entries: entries)
        case .heartbeat(let commit, let sequence):
            try followLeader(message)
            heartbeat(from: message.from, commit: commit, sequence: sequence)
        case .snapshot(let snapshot):
            try followLeader(message)
            try install(snapshot, from: message.from)
        case .timeoutNow:
            askedToTakeOver(from: message.from)
        case .appended, .appendRejected, .heartbeatReply:
            if role == .leader { answered(message) }
        case .removed:
            break
        }
    }

    // MARK: Sending

    /// May leave at once.
    mutating func send(_ body: Message.Body, to peer: NodeID, term: Term? = nil) {
        out.send.append(Message(from: id, to: peer, term: term ?? self.term, body: body))
    }

    /// Leaves when everything that this node has taken up is durable.
    mutating func sendAfterPersist(_ body: Message.Body, to peer: NodeID) {
        out.afterPersist.append(Message(from: id, to: peer, term: term, body: body))
    }

    /// Says no more than that this node is in its term: leaves as soon as that is durable.
    mutating func reply(_ body: Message.Body, to peer: NodeID) {
        if persistence.durableHardState.term == term {
            send(body, to: peer)
        } else {
            sendAfterPersist(body, to: peer)
        }
    }

    /// Says that the log equals the leader's up to an index, as soon as that is durable.
    mutating func acknowledge(_ match: LogIndex, to leader: NodeID) {
        if match <= persistence.durableIndex {
            reply(.appended(match: match), to: leader)
        } else {
            sendAfterPersist(.appended(match: match), to: leader)
        }
    }

    // MARK: Roles

    /// Enters a role in a term; a new term starts without a vote.
    mutating func become(_ role: RaftRole, term: Term, leader: NodeID?) {
        if self.role == .leader { endLeadership() }
        if self.term != term || self.leader != leader || leader == nil { leaderMatch = commit }
        if self.term != term {
            self.term = term
            vote = 0
            isHandover = false
            heardRound = 0
        }
        self.role = role
        self.leader = leader
        if leader != nil {
            leaderHeard = now
            isCalledUpon = false
            delays.failedElections = 0
            delays.commit.reset()
        }
        granted = []
        lapsedVotes = nil
        catchUp = CatchUp()
        resetElectionTimer()
    }

    /// A message that only the leader of this term sends.
    private mutating func followLeader(_ message: Message) throws(RaftCodingError) {
        guard role != .leader, leader == nil || leader == message.from else {
            throw .invalid(
                what: "a message from node \(message.from)", field: "its term",
                value: "\(term), whose leader is node \(leader ?? id)")
        }
        if role != .follower || leader == nil {
            become(.follower, term: term, leader: message.from)
        }
        measureHeartbeatGap()
        leaderHeard = now
        resetElectionTimer()
    }

    mutating func resetElectionTimer() {
        let timeout = leader == nil ? retryTimeout : electionTimeout
        electionDeadline = now + random.number(from: timeout, to: 2 * timeout)
    }
}
