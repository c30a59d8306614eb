extension RaftCore {
    /// Whether this node may start an election.
    ///
    /// Voters may campaign. So may two kinds of non-voter, because their logs may be the only ones
    /// recent enough to win. A non-voter does not count its own vote.
    ///
    /// - A former voter whose removal is not committed yet.
    /// - A learner that was asked for a pre-vote by a node with a less up-to-date log.
    var mayCampaign: Bool {
        guard removedAt == nil, (history.latest.identity?.recoveryNumber ?? 0) >= recoveryNumber
        else { return false }
        if history.latest.membership.isVoter(id) || mayCampaignAsLearner { return true }
        guard history.latest.index > commit else { return false }
        return history.previous?.membership.isVoter(id) ?? false
    }

    /// Returns whether to refuse a candidate because this node has a live leader or has just
    /// restarted.
    ///
    /// This keeps a rejoining node from deposing a working leader.
    func protectsLeader(against candidate: NodeID) -> Bool {
        if role == .leader || now < votesHeldUntil { return true }
        guard let leader, leader != candidate else { return false }
        return now - leaderHeard < settings.electionTimeout
    }

    /// Returns whether a candidate was removed from the cluster: it is in neither the committed nor
    /// the latest membership, and its log is behind this node's.
    func isRemovedCandidate(_ node: NodeID, lastIndex: LogIndex, lastTerm: Term) -> Bool {
        let committed = history.asOf(commit)
        return committed.index > 0 && committed.membership[node] == nil
            && history.latest.membership[node] == nil
            && !log.isCovered(byLastIndex: lastIndex, lastTerm: lastTerm)
    }

    mutating func sendRemovalNotice(_ node: NodeID) {
        reply(.removed(index: history.asOf(commit).index), to: node)
    }

    /// Whether this node has cast a vote that is not durable yet.
    var isVotePending: Bool {
        let durable = persistence.durableHardState
        return vote != 0 && (durable.term != term || durable.vote != vote)
    }

    mutating func electionTimedOut() {
        // Do not campaign on a stalled disk, because vote requests are sent only after the new term
        // is durable.
        let isStuck = persistence.oldestSince.map { now - $0 >= electionTimeout } ?? false
        guard mayCampaign, !isStuck, !isVotePending else {
            leader = nil
            return resetElectionTimer()
        }
        let votes = role == .candidate ? granted : timedOutVotes
        if role == .candidate {
            delays.failedElections = min(delays.failedElections + 1, Delays.backoffLimit)
        }
        preCampaign()
        if role == .preCandidate { timedOutVotes = votes }
    }

    /// Handles a vote granted in the current term.
    ///
    /// A vote delayed by a slow disk still counts after the election has timed out, since a new
    /// election would wait for the same disk.
    mutating func voteGranted(by voter: NodeID) {
        if role == .preCandidate, let votes = timedOutVotes {
            role = .candidate
            granted = votes
            timedOutVotes = nil
        }
        if role == .candidate { recordVote(of: voter) }
    }

    /// Starts a pre-vote, which tests whether this node could win without raising any node's term
    /// (Ongaro's thesis, 9.6).
    mutating func preCampaign() {
        become(.preCandidate, term: term, leader: nil)
        recordVote(of: id)
        guard role == .preCandidate else { return }
        let body = Message.Body.preVote(lastIndex: log.lastIndex, lastTerm: log.lastTerm)
        for voter in history.latest.membership.voters where voter != id {
            send(body, to: voter, term: term + 1)
        }
    }

    /// Starts an election in a new term; this node's own vote counts once it is durable.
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

    /// Counts a voter's vote or pre-vote, and moves to the next role when there is a quorum.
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

    mutating func handlePreVoteRequest(_ message: Message, lastIndex: LogIndex, lastTerm: Term) {
        let isRecent = log.isCovered(byLastIndex: lastIndex, lastTerm: lastTerm)
        if isRemovedCandidate(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
            sendRemovalNotice(message.from)
            return
        }
        if role == .leader { capHeartbeatInterval() }
        let isFree =
            message.term > term || vote == message.from || (vote == 0 && leader == nil)
        // A pending vote means that an election is in progress, which a new one would disrupt.
        if isRecent, isFree, !isVotePending, !protectsLeader(against: message.from) {
            // A pre-vote changes neither the election timer nor the hard state.
            send(.preVoteReply(isGranted: true), to: message.from, term: message.term)
        } else {
            let isLearner = history.latest.membership[id]?.role == .learner
            if isLearner, !isRecent, !protectsLeader(against: message.from) {
                mayCampaignAsLearner = true
            }
            reply(.preVoteReply(isGranted: false), to: message.from)
        }
    }

    mutating func handlePreVoteReply(_ message: Message, isGranted: Bool) {
        guard isGranted, role == .preCandidate, message.term == term + 1 else { return }
        recordVote(of: message.from)
    }

    mutating func handleVoteRequest(
        _ message: Message, lastIndex: LogIndex, lastTerm: Term, isTransfer: Bool
    ) {
        if isRemovedCandidate(message.from, lastIndex: lastIndex, lastTerm: lastTerm) {
            sendRemovalNotice(message.from)
            return
        }
        let isFree = vote == message.from || (vote == 0 && leader == nil)
        guard isFree, isTransfer || !protectsLeader(against: message.from),
            log.isCovered(byLastIndex: lastIndex, lastTerm: lastTerm)
        else {
            reply(.voteReply(isGranted: false), to: message.from)
            return
        }
        assert(vote == 0 || vote == message.from, "a node votes once in a term")
        vote = message.from
        resetElectionTimer()
        sendAfterPersist(.voteReply(isGranted: true), to: message.from)
    }

    /// Handles `timeoutNow` by starting the election of a leadership transfer.
    mutating func handleTimeoutNow(from node: NodeID) {
        guard role == .follower, leader == node, removedAt == nil,
            history.latest.membership.isVoter(id)
        else { return }
        campaign(isTransfer: true)
    }

    /// Reports that the leader's process has exited, so that an election starts in 20 to 100 ms
    /// instead of after the timeout.
    public mutating func leaderGone(_ id: NodeID, now: Milliseconds) {
        advance(now)
        guard role == .follower, leader == id else { return }
        leader = nil
        leaderMatch = commit
        electionDeadline = min(electionDeadline, self.now + random.number(from: 20, to: 101))
    }

    /// Handles a notice that log entry `index` removed this node from the cluster, and stops
    /// campaigning.
    ///
    /// The notice is ignored if this node's log has a membership entry at or after `index`.
    mutating func handleRemovalNotice(at index: LogIndex) {
        let latest = history.latest
        guard role != .leader, latest.index > 0, index > latest.index else { return }
        removedAt = index
        become(.follower, term: term, leader: nil)
    }

    /// Updates `removedAt` from the memberships committed after index `old`.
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
