extension RaftCore {
    /// Whether this node has a vote, or had one until a change that is not committed and may be
    /// taken back: without it nobody might be able to lead.
    ///
    /// For the same reason a learner may that a candidate counts as a voter and that holds more
    /// than it. None of them counts itself.
    var mayCampaign: Bool {
        guard removedAt == nil, history.latest.identity?.epoch ?? 0 >= epoch else { return false }
        if history.latest.membership.isVoter(id) || isCalledUpon { return true }
        guard history.latest.index > commit else { return false }
        return history.previous?.membership.isVoter(id) ?? false
    }

    /// Whether this node owes its leader, or one from before its start, not to help another: a
    /// returning node does not depose a leader that works.
    func isLoyal(against candidate: NodeID) -> Bool {
        if role == .leader || now < votesHeldUntil { return true }
        guard let leader, leader != candidate else { return false }
        return now - leaderHeard < settings.electionTimeout
    }

    /// Whether a node that asks for votes is no member as of what this node knows to be committed,
    /// and knows no more itself.
    func isStranger(_ node: NodeID, lastIndex: LogIndex, lastTerm: Term) -> Bool {
        let committed = history.asOf(commit)
        return committed.index > 0 && committed.membership[node] == nil
            && history.latest.membership[node] == nil
            && !log.isCovered(byLastIndex: lastIndex, lastTerm: lastTerm)
    }

    mutating func tellRemoved(_ node: NodeID) {
        reply(.removed(index: history.asOf(commit).index), to: node)
    }

    /// Whether this node has voted and its disk does not have the vote yet.
    var isVotePending: Bool {
        let durable = persistence.durableHardState
        return vote != 0 && (durable.term != term || durable.vote != vote)
    }

    mutating func electionTimedOut() {
        // With a disk that hangs no vote request would ever leave.
        let isStuck = persistence.oldestSince.map { now - $0 >= electionTimeout } ?? false
        guard mayCampaign, !isStuck, !isVotePending else {
            leader = nil
            return resetElectionTimer()
        }
        let votes = role == .candidate ? granted : lapsedVotes
        if role == .candidate {
            delays.failedElections = min(delays.failedElections + 1, Delays.backoffLimit)
        }
        preCampaign()
        if role == .preCandidate { lapsedVotes = votes }
    }

    /// A vote of this term has arrived.
    ///
    /// One from a slow disk still counts after the election has timed out: another election
    /// would only have to wait for that disk again.
    mutating func voteGranted(by voter: NodeID) {
        if role == .preCandidate, let votes = lapsedVotes {
            (role, granted, lapsedVotes) = (.candidate, votes, nil)
        }
        if role == .candidate { recordVote(of: voter) }
    }

    /// Asks whether an election would be won, without disturbing anybody (thesis, 9.6).
    mutating func preCampaign() {
        become(.preCandidate, term: term, leader: nil)
        recordVote(of: id)
        guard role == .preCandidate else { return }
        let body = Message.Body.preVote(lastIndex: log.lastIndex, lastTerm: log.lastTerm)
        for voter in history.latest.membership.voters where voter != id {
            send(body, to: voter, term: term + 1)
        }
    }

    /// Stands for election in a new term; its own vote counts when it is durable.
    mutating func campaign(isTransfer: Bool) {
        become(.candidate, term: term + 1, leader: nil)
        isHandover = isTransfer
        vote = id
        let body = Message.Body.vote(
            lastIndex: log.lastIndex, lastTerm: log.lastTerm, isTransfer: isTransfer)
        for voter in history.latest.membership.voters where voter != id {
            sendAfterPersist(body, to: voter)
        }
    }

    /// A vote for this node; only those of voters count, its own too.
    mutating func recordVote(of voter: NodeID) {
        let membership = history.latest.membership
        if membership.isVoter(voter), !granted.contains(voter) { granted.append(voter) }
        guard granted.count(where: membership.isVoter) >= membership.quorum else { return }
        switch role {
        case .preCandidate: campaign(isTransfer: false)
        case .candidate: lead()
        case .follower, .leader: break
        }
    }

    mutating func askedForPreVote(_ message: Message, lastIndex: LogIndex, lastTerm: Term) {
        let isRecent = log.isCovered(byLastIndex: lastIndex, lastTerm: lastTerm)
        if isStranger(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
            tellRemoved(message.from)
            return
        }
        if role == .leader { hurryHeartbeats() }
        let isFree =
            message.term > term || vote == message.from || vote == 0 && leader == nil
        // While its vote is being written an election is under way, which a new one would undo.
        if isRecent, isFree, !isVotePending, !isLoyal(against: message.from) {
            // Neither the timer nor the hard state knows of it.
            send(.preVoteReply(isGranted: true), to: message.from, term: message.term)
        } else {
            let isLearner = history.latest.membership[id]?.role == .learner
            if isLearner, !isRecent, !isLoyal(against: message.from) { isCalledUpon = true }
            reply(.preVoteReply(isGranted: false), to: message.from)
        }
    }

    mutating func preVoteAnswered(_ message: Message, isGranted: Bool) {
        guard isGranted, role == .preCandidate, message.term == term + 1 else { return }
        recordVote(of: message.from)
    }

    mutating func askedForVote(
        _ message: Message, lastIndex: LogIndex, lastTerm: Term, isTransfer: Bool
    ) {
        if isStranger(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
            tellRemoved(message.from)
            return
        }
        let isFree = vote == message.from || vote == 0 && leader == nil
        guard isFree, isTransfer || !isLoyal(against: message.from),
            log.isCovered(byLastIndex: lastIndex, lastTerm: lastTerm)
        else {
            reply(.voteReply(isGranted: false), to: message.from)
            return
        }
        vote = message.from
        resetElectionTimer()
        sendAfterPersist(.voteReply(isGranted: true), to: message.from)
    }

    /// The leader hands over to this node.
    mutating func askedToTakeOver(from node: NodeID) {
        guard role == .follower, leader == node, removedAt == nil,
            history.latest.membership.isVoter(id)
        else { return }
        campaign(isTransfer: true)
    }

    /// The leader's socket was closed and could not be opened again: do not wait for its silence
    /// to last, ask for votes in 20 to 100 ms.
    public mutating func leaderGone(_ id: NodeID, now: Milliseconds) {
        advance(now)
        guard role == .follower, leader == id else { return }
        leader = nil
        leaderMatch = commit
        electionDeadline = min(electionDeadline, self.now + random.number(from: 20, to: 101))
    }

    /// A member says that this node was removed: it stops campaigning, unless it knows of a later
    /// membership that it is part of.
    mutating func wasRemoved(at index: LogIndex) {
        let latest = history.latest
        guard role != .leader, latest.index > 0, index > latest.index else { return }
        removedAt = index
        become(.follower, term: term, leader: nil)
    }

    /// Looks through the memberships committed after `old` for this node's removal or return.
    mutating func noteRemoval(from old: LogIndex) {
        var wasMember = history.asOf(old).membership[id] != nil
        for record in history.records where record.index > old && record.index <= commit {
            let isMember = record.membership[id] != nil
            if isMember { removedAt = nil }
            if wasMember, !isMember { removedAt = record.index }
            wasMember = isMember
        }
    }
}
