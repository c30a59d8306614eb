extension RaftCore {
    /// The term increase at which a message is ignored as implausible, so that one bad message
    /// cannot exhaust the range of terms.
    static let termJumpLimit: Term = 1 << 32

    /// Handles a message from another node.
    ///
    /// - Throws: If an entry cannot be decoded or the message violates the protocol. The node must
    ///   then halt.
    public mutating func receive(
        _ message: Message, now: Milliseconds
    ) throws(RaftCodingError) {
        advance(now)
        guard message.to == id, message.from != id, message.from != 0 else { return }
        if case .removed(let index) = message.body {
            handleRemovalNotice(at: index)
            return
        }
        guard shouldProcess(message),
            message.term <= term || message.term - term < RaftCore.termJumpLimit
        else { return }
        if message.term > term {
            guard newerTerm(message) else { return }
        } else if message.term < term {
            rejectOlderTerm(message)
            return
        }
        try dispatch(message)
    }

    /// Returns `false` for a response from a node outside the Raft membership, whatever its term.
    private func shouldProcess(_ message: Message) -> Bool {
        switch message.body {
        case .preVoteReply, .voteReply, .appended, .appendRejected, .heartbeatReply:
            history.latest.membership[message.from] != nil
        case .preVote, .vote, .append, .heartbeat, .snapshot, .timeoutNow, .removed: true
        }
    }

    /// Adopts a message's newer term where appropriate, and returns whether to process the message.
    private mutating func newerTerm(_ message: Message) -> Bool {
        switch message.body {
        case .preVote, .preVoteReply(isGranted: true):
            // A pre-vote carries a proposed term, which must not be adopted.
            return true
        case .vote(let lastIndex, let lastTerm, let isTransfer):
            if isRemovedCandidate(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
                sendRemovalNotice(message.from)
                return false
            }
            guard isTransfer || !protectsLeader(against: message.from) else { return false }
            become(.follower, term: message.term, leader: nil)
            isHandover = isTransfer
        case .append, .heartbeat, .snapshot, .timeoutNow:
            become(.follower, term: message.term, leader: message.from)
        case .preVoteReply, .voteReply, .appended, .appendRejected, .heartbeatReply, .removed:
            become(.follower, term: message.term, leader: nil)
        }
        return true
    }

    /// Responds to a request from an older term with the current term, so that a stale leader or
    /// candidate steps down.
    private mutating func rejectOlderTerm(_ message: Message) {
        switch message.body {
        case .append, .heartbeat, .snapshot:
            reply(.heartbeatReply(sequence: 0), to: message.from)
        case .preVote(let lastIndex, let lastTerm):
            if isRemovedCandidate(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
                sendRemovalNotice(message.from)
            } else {
                reply(.preVoteReply(isGranted: false), to: message.from)
            }
        case .vote(let lastIndex, let lastTerm, _):
            if isRemovedCandidate(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
                sendRemovalNotice(message.from)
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
            handlePreVoteRequest(message, lastIndex: lastIndex, lastTerm: lastTerm)
        case .preVoteReply(let isGranted):
            handlePreVoteReply(message, isGranted: isGranted)
        case .vote(let lastIndex, let lastTerm, let isTransfer):
            handleVoteRequest(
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
            handleTimeoutNow(from: message.from)
        case .appended, .appendRejected, .heartbeatReply:
            if role == .leader { responded(message) }
        case .removed:
            break
        }
    }

    // MARK: Sending

    /// Queues a message that does not wait for the disk.
    mutating func send(_ body: Message.Body, to peer: NodeID, term: Term? = nil) {
        assert(isDurable(body), "a message promises only what is durable")
        out.send.append(Message(from: id, to: peer, term: term ?? self.term, body: body))
    }

    /// Returns whether the disk has the vote or the entries on which a message's receiver relies.
    private func isDurable(_ body: Message.Body) -> Bool {
        switch body {
        case .vote, .voteReply(isGranted: true): !isVotePending
        case .appended(let match): match <= persistence.durableIndex
        default: true
        }
    }

    /// Queues a message to be sent once all current state is durable.
    mutating func sendAfterPersist(_ body: Message.Body, to peer: NodeID) {
        out.afterPersist.append(Message(from: id, to: peer, term: term, body: body))
    }

    /// Queues a response, and delays it only if the current term is not durable yet.
    mutating func reply(_ body: Message.Body, to peer: NodeID) {
        if persistence.durableHardState.term == term {
            send(body, to: peer)
        } else {
            sendAfterPersist(body, to: peer)
        }
    }

    /// Acknowledges the entries up to `match` once they are durable.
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
            mayCampaignAsLearner = false
            delays.failedElections = 0
            delays.commit.reset()
        }
        granted = []
        timedOutVotes = nil
        catchUp = CatchUp()
        resetElectionTimer()
    }

    /// Accepts the sender as leader and resets the election timer; throws if the term has another
    /// leader.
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
