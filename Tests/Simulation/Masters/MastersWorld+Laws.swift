import Allocation

@testable import Raft

// What must hold at every step; it looks into disks and cores that no node can see together.
extension MastersWorld {
    /// What a message says must be on its sender's disk when it leaves.
    func checkClaims(of message: Message) throws {
        guard let node = index(of: message.from) else { return }
        let store = masters[node].store
        let hard = store.durable.hardState
        switch message.body {
        case .preVote, .preVoteReply(isGranted: true): return
        case .vote:
            try history.voted(message.from, for: message.from, in: message.term)
            try require(hard.vote == message.from || hard.term > message.term, message, "a vote")
        case .voteReply(isGranted: true):
            try history.voted(message.from, for: message.to, in: message.term)
            try require(hard.vote == message.to || hard.term > message.term, message, "a vote")
        case .appended(let match) where hard.term == message.term:
            // One of an older term may leave after a commit that has also cut the entry off again:
            // no leader that still counts it can get a quorum for it.
            try require(store.lastIndex >= match, message, "entry \(match)")
            try checkMatch(match, message)
        default: break
        }
        try require(
            max(hard.term, SimulatedStore.last(store.durable).term) >= message.term, message,
            "the term")
    }

    private func require(_ isTrue: Bool, _ message: Message, _ what: String) throws {
        guard !isTrue else { return }
        throw MastersViolation(
            "node \(message.from) tells \(message.to) of \(what) that is not durable, "
                + "term \(message.term): \(message.body)")
    }

    /// What is acknowledged is what the leader has.
    private func checkMatch(_ match: LogIndex, _ message: Message) throws {
        guard let leader = index(of: message.to), let node = index(of: message.from),
            let core = masters[leader].process?.core, core.role == .leader,
            core.term == message.term,
            let own = SimulatedStore.term(at: match, masters[node].store.durable),
            let leaders = core.log.term(at: match), own != leaders
        else { return }
        throw MastersViolation(
            "node \(message.from) acknowledges entry \(match) of term \(own), "
                + "the leader's is of term \(leaders)")
    }

    /// A leader has won honestly and has all that is committed.
    func checkElection(_ node: Int) throws {
        let master = masters[node]
        guard let core = master.process?.core else { return }
        let hard = master.store.durable.hardState
        let members = core.history.latest.membership
        guard mutant != nil || (hard.term == core.term && hard.vote == master.id) else {
            throw MastersViolation("node \(master.id) leads term \(core.term), on disk is \(hard)")
        }
        let votes = members.voters.count { id in
            id == master.id || history.vote(of: id, in: core.term) == master.id
        }
        guard votes >= members.quorum else {
            throw MastersViolation(
                "node \(master.id) leads term \(core.term) with \(votes) votes of "
                    + "\(members.voters.count)")
        }
        try history.checkLeader(of: core.term, base: core.log.baseIndex) { core.log.term(at: $0) }
    }

    /// What a node knows to be committed is what all others know, and is on enough disks.
    func checkCommit(_ node: Int) throws {
        guard let process = masters[node].process, process.core.commit > process.knownCommit
        else { return }
        let core = process.core
        let known = process.knownCommit
        process.knownCommit = core.commit
        if core.role == .leader { try checkQuorum(core) }
        for index in known + 1...core.commit {
            let isNew = try history.committed(
                index, core.log.term(at: index), in: core.term, by: masters[node].id)
            guard isNew else { continue }
            for other in masters where other.process?.core.role == .leader {
                guard let leader = other.process?.core, leader.term > core.term,
                    index > leader.log.baseIndex,
                    leader.log.term(at: index) != core.log.term(at: index)
                else { continue }
                throw MastersViolation(
                    "node \(masters[node].id) commits entry \(index) in term \(core.term), "
                        + "the leader of term \(leader.term) lacks it")
            }
        }
    }

    private func checkQuorum(_ core: RaftCore) throws {
        guard let term = core.log.term(at: core.commit) else { return }
        guard term == core.term else {
            throw MastersViolation(
                "the leader of term \(core.term) counts entry \(core.commit) of term \(term)")
        }
        let members = core.history.latest.membership
        let holders = members.voters.count { id in
            guard let other = self.index(of: id) else { return false }
            let durable = masters[other].store.durable
            return (durable.snapshot?.index ?? 0) >= core.commit
                || SimulatedStore.term(at: core.commit, durable) == term
        }
        guard holders >= members.quorum else {
            throw MastersViolation(
                "entry \(core.commit) committed in term \(core.term), on \(holders) disks of "
                    + "\(members.voters.count) voters")
        }
    }
}
