extension RaftCore {
    /// Whether this leader has committed an entry of its own term, and so knows what is committed.
    var hasCommittedInTerm: Bool { role == .leader && commit >= leadership.termStart }

    /// Becomes leader and appends a no-op, which commits the entries of earlier terms (Raft paper,
    /// 5.4.2).
    mutating func lead() {
        assert(hasMajority(granted.contains), "a leader has the votes of a majority")
        become(.leader, term: term, leader: id)
        leadership = LeaderProgress()
        // Use the election's duration as the first sample of commit latency. Like a commit, an
        // election takes a round trip and a disk write by a quorum.
        delays.commit.record(now - votedAt, now: now)
        leadership.quorumDue = now + 2 * delays.commit.value
        leadership.follow(
            history.latest.membership, as: id, next: log.lastIndex + 1, now: now)
        for entry in log.slice(commit + 1, through: log.lastIndex) {
            leadership.uncommittedBytes += entry.cost
        }
        leadership.termStart = log.lastIndex + 1
        add(EntryType.noop, payload: [])
        startRound()
    }

    private func hasMajority(_ counts: (NodeID) -> Bool) -> Bool {
        let voters = history.latest.membership.voters
        return 2 * voters.count(where: counts) > voters.count
    }

    private func hasStored(_ index: LogIndex, on node: NodeID) -> Bool {
        node == id
            ? persistence.durableIndex >= index
            : leadership.peers.contains { $0.id == node && $0.match >= index }
    }

    mutating func endLeadership() { leadership = LeaderProgress() }

    /// Adds an entry of this term to the leader's log.
    @discardableResult
    mutating func add(_ type: EntryType, payload: [UInt8]) -> Entry {
        let entry = Entry(
            index: log.lastIndex + 1, term: term, type: type.rawValue, payload: payload)
        log.append(entry)
        leadership.uncommittedBytes += entry.cost
        if leadership.proposed.last?.at != now { leadership.proposed.append((entry.index, now)) }
        return entry
    }

    mutating func tickLeader() {
        let membership = history.latest.membership
        let timeout = electionTimeout
        let heard = leadership.peers.count {
            membership.isVoter($0.id) && (now - $0.alive < timeout || now < leadership.quorumDue)
        }
        guard heard + (membership.isVoter(id) ? 1 : 0) >= membership.quorum else {
            become(.follower, term: term, leader: nil)
            return
        }
        if let transfer = leadership.transfer, now >= transfer.deadline {
            leadership.transfer = nil
        }
        if !leadership.peers.isEmpty, !checkDisk() { return }
        transferIfLearner()
        for position in leadership.peers.indices {
            let peer = leadership.peers[position]
            if peer.match == log.lastIndex || !isAlive(peer) {
                leadership.peers[position].advancedAt = now
            }
            if peer.flow == .snapshot, now - peer.snapshotSince >= 2 * responseTimeout {
                leadership.peers[position].probe()
            }
        }
        if now >= leadership.heartbeatDue { startRound() }
    }

    /// If the leader is a learner, transfers leadership to a voter once its entries are committed.
    private mutating func transferIfLearner() {
        guard history.latest.membership[id]?.role == .learner, hasCommittedInTerm,
            leadership.transfer == nil
        else { return }
        // The transfer is refused until a voter has caught up, and retried at the next tick.
        try? transfer(to: nil, now: now)
    }

    /// Gives up leadership if this node's disk is much slower than the followers'.
    ///
    /// Heartbeats do not wait for the disk, so a leader that cannot serve would otherwise stay
    /// leader. The followers count as faster only if they have committed an entry that this node is
    /// still writing; otherwise a successor would wait for the same disks.
    ///
    /// - Returns: `false` if this node has stepped down.
    private mutating func checkDisk() -> Bool {
        guard leadership.transfer == nil else { return true }
        let waited = persistence.oldestSince.map { now - $0 } ?? 0
        let timeout = max(settings.electionTimeout, 4 * delays.commit.value)
        leadership.isOutpaced =
            waited >= timeout && hasCommittedInTerm && commit > persistence.durableIndex
        guard leadership.isOutpaced else { return true }
        if (try? transfer(to: nil, now: now)) != nil, waited < 3 * timeout { return true }
        become(.follower, term: term, leader: nil)
        return false
    }

    /// Caps the heartbeat interval at its default after a follower's election timer has expired.
    ///
    /// The follower's timeout may be too short for this leader's interval, as during an upgrade.
    mutating func capHeartbeatInterval() {
        guard !leadership.isHeartbeatCapped else { return }
        leadership.isHeartbeatCapped = true
        leadership.heartbeatDue = min(leadership.heartbeatDue, now + RaftSettings.defaultHeartbeat)
    }

    /// Sends a round of heartbeats; responses from a quorum prove that there is no newer leader.
    mutating func startRound() {
        leadership.sequence += 1
        let longest =
            leadership.isHeartbeatCapped ? RaftSettings.defaultHeartbeat : settings.heartbeat
        leadership.heartbeatDue = now + min(settings.heartbeat, longest)
        leadership.rounds.append((sequence: leadership.sequence, sent: now))
        if leadership.rounds.count > LeaderProgress.roundLimit { leadership.rounds.removeFirst() }
        for position in leadership.peers.indices {
            // A restarted follower does not know how far its log matches the leader's, so it cannot
            // use a heartbeat's commit index. A periodic append lets the follower find out.
            if leadership.sequence % LeaderProgress.roundsPerAppend == 0 {
                leadership.peers[position].isAppendDue = true
            }
            let peer = leadership.peers[position]
            send(
                .heartbeat(commit: min(peer.match, commit), sequence: leadership.sequence),
                to: peer.id)
        }
        confirmRounds()
    }

    /// Handles a follower's response to an append or heartbeat.
    mutating func responded(_ message: Message) {
        guard let position = leadership.position(of: message.from) else { return }
        leadership.peers[position].alive = now
        leadership.peers[position].isHeard = true
        switch message.body {
        case .appended(let match): appended(position, match: match)
        case .appendRejected(let rejected, let hintIndex, let hintTerm, let heard):
            let retry = log.lastIndex(
                upTo: min(hintIndex, log.lastIndex), withTermUpTo: hintTerm)
            leadership.peers[position].refused(rejected, retry: retry, heard: heard)
        case .heartbeatReply(let sequence):
            handleHeartbeatReply(position, sequence: sequence)
        default: break
        }
    }

    private mutating func appended(_ position: Int, match: LogIndex) {
        // A valid match index cannot exceed the leader's log.
        guard match <= log.lastIndex else { return }
        if match > leadership.peers[position].match { leadership.peers[position].advancedAt = now }
        leadership.peers[position].acknowledged(
            match, base: log.baseIndex, round: leadership.sequence)
        sendTimeoutNowIfReady()
        advanceCommit()
    }

    private mutating func handleHeartbeatReply(_ position: Int, sequence: UInt64) {
        guard sequence <= leadership.sequence else { return }
        var peer = leadership.peers[position]
        peer.sequence = max(peer.sequence, sequence)
        // Appends may have been lost, so allow a resend and free one slot of a full window.
        peer.isProbeSent = false
        if peer.flow == .replicate {
            if peer.inFlight.count >= settings.appendsInFlight { peer.inFlight.removeFirst() }
            if peer.match < log.lastIndex { peer.isAppendDue = true }
        }
        leadership.peers[position] = peer
        confirmRounds()
    }

    private mutating func confirmRounds() {
        let membership = history.latest.membership
        var sequences = leadership.peers.filter { membership.isVoter($0.id) }.map(\.sequence)
        if membership.isVoter(id) { sequences.append(leadership.sequence) }
        guard let round = LeaderProgress.quorum(sequences, of: membership) else { return }
        if let sent = leadership.confirm(round), !wasJustPaused {
            delays.network.record(now - sent, now: now)
        }
    }

    /// Commits the highest entry of this term that a quorum has stored (Raft paper, 5.4.2).
    ///
    /// A follower that has lost acknowledged entries counts only if the other live voters cannot
    /// form a quorum. Without that exception, the cluster could not even commit the follower's
    /// removal.
    mutating func advanceCommit() {
        let membership = history.latest.membership
        let voters = leadership.peers.filter { membership.isVoter($0.id) }
        let trusted = voters.filter { !$0.hasRegressed }
        let living = trusted.count(where: isAlive) + (membership.isVoter(id) ? 1 : 0)
        var matches = (living >= membership.quorum ? trusted : voters).map(\.match)
        if membership.isVoter(id) { matches.append(persistence.durableIndex) }
        guard let index = LeaderProgress.quorum(matches, of: membership), index > commit,
            log.term(at: index) == term
        else { return }
        setCommit(index)
        assert(hasMajority { hasStored(index, on: $0) }, "a majority has each committed entry")
        if let first = leadership.proposed.first, first.index <= index {
            delays.commit.record(now - first.at, now: now)
            leadership.proposed.removeAll { $0.index <= index }
        }
        for gone in leadership.leaving where gone.index <= commit {
            send(.removed(index: gone.index), to: gone.id)
        }
        leadership.leaving.removeAll { $0.index <= commit }
        if membership[id] == nil, history.latest.index <= commit { leave() }
    }

    /// Steps down after this leader's own removal is committed, and asks the best successor to
    /// campaign.
    private mutating func leave() {
        sendAppends()
        let best = bestSuccessor()
        if let best { send(.timeoutNow, to: best) }
        become(.follower, term: term, leader: nil)
    }

    /// Returns the live voter with the highest match index, skipping any that has lost entries.
    func bestSuccessor() -> NodeID? {
        let membership = history.latest.membership
        var best: Peer?
        for peer in leadership.peers
        where membership.isVoter(peer.id) && peer.isHeard && isAlive(peer) && !peer.hasRegressed {
            if best.map({ $0.match < peer.match }) ?? true { best = peer }
        }
        return best?.id
    }

    /// Updates the leader's state after it has appended a membership change.
    mutating func membershipChanged() {
        let membership = history.latest.membership
        leadership.follow(membership, as: id, next: log.lastIndex + 1, now: now)
        if let target = leadership.transfer?.target, !membership.isVoter(target) {
            leadership.transfer = nil
        }
    }
}
