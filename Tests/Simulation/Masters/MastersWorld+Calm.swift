import Raft

// The end of a run: everything must come right.
extension MastersWorld {
    /// What stays broken in the calm.
    struct Scar {
        /// Nobody waits for these.
        var spared: [Int] = []
        /// This one is down.
        var down: Int?
    }

    /// All faults end, but for one that stays: then a leader, commits, and equal states must come.
    func calm() throws {
        isCalm = true
        heal()
        for node in masters.indices { try resume(node) }
        if isWhole { try tellAll() }
        let scar = slowness == nil ? scar() : Scar()
        for node in masters.indices where node != scar.down { try start(node) }
        let before = operations.count
        try comeRight(since: before, scar)
        try slowSpell()
        try quiet(since: before, scar)
    }

    /// Twenty election timeouts, of a slow clock, are enough, after timers that were set while a
    /// disk was slow have run out.
    private func comeRight(since before: Int, _ scar: Scar) throws {
        goal = nil
        // a master whose request to join was refused asks again after five seconds
        let allowance: UInt64 = (isWhole ? 4 : 1) * (slowness?.isActive == true ? 8 : 1)
        let longest = masters.compactMap { $0.process?.core.timing.electionTimeout }.max() ?? 0
        let deadline =
            now + (allowance * 20 * settings.electionTimeout + longest) * 2 * 1000 * 5 / 4
        var steps = 0
        // time decides; windows of one entry, reordered, can take some 400 messages for each entry
        while now < deadline, steps < 2_000_000 {
            try step()
            steps += 1
            if steps % 8 == 0, isSettled(since: before, scar) { return }
        }
        let nodes = masters.map(\.description).joined(separator: "; ")
        throw MastersViolation(
            "no progress in the \(isQuiet ? "quiet" : "calm"), \(steps) steps: \(scar): \(nodes)")
    }

    /// Nobody asks for anything any more; a follower that is started again must catch up all the
    /// same.
    private func quiet(since before: Int, _ scar: Scar) throws {
        guard dice.oneIn(3) else { return }
        isQuiet = true
        let followers = masters.indices.filter {
            masters[$0].process?.status.role == .follower && !scar.spared.contains($0)
        }
        guard !followers.isEmpty else { return }
        coverage.restartsInQuiet += 1
        let node = dice.pick(followers)
        try crash(node)
        try start(node)
        try comeRight(since: before, scar)
    }

    /// Something that never heals, where the others can do without it.
    private func scar() -> Scar {
        let node = dice.below(masters.count)
        guard dice.oneIn(2), canLose(node), !isWhole || haveArrived(but: []) else {
            return Scar()
        }
        coverage.permanentFaultsAtEnd += 1
        let others = masters.indices.filter { $0 != node }
        switch isWhole ? 0 : dice.below(4) {
        case 0:
            endCore(node)
            leave(masters[node])
            return Scar(spared: [node], down: node)
        case 1:
            coverage.deafAtEnd += 1
            for other in others { cutLink(masters[other].id, masters[node].id) }
            return Scar(spared: [node])
        case 2:
            coverage.muteAtEnd += 1
            for other in others { cutLink(masters[node].id, masters[other].id) }
            return Scar(spared: [node])
        default:
            guard let other = others.first(where: { canLose($0) }) else { return Scar() }
            coverage.linkCutAtEnd += 1
            cutLink(masters[node].id, masters[other].id)
            cutLink(masters[other].id, masters[node].id)
            return Scar(spared: [node, other])
        }
    }

    /// Whether every membership in use has a quorum without this node.
    func canLose(_ node: Int) -> Bool {
        memberships.allSatisfy { members in
            var members = members
            // its leader may give it a vote before it notices
            if isWhole, var own = members[masters[node].id] {
                own.role = .voter
                members.set(own)
            }
            return members.voters.filter { id in
                id != masters[node].id && index(of: id).map { !masters[$0].isDead } == true
            }.count >= members.quorum
        }
    }

    /// Whether something was answered since then and all members that can have the same.
    private func isSettled(since operation: Int, _ scar: Scar) -> Bool {
        guard operations.count > operation,
            operations[operation...].contains(where: { $0.isDone }),
            !isWhole || haveArrived(but: scar.spared),
            let leader = masters.first(where: { $0.process?.isServing == true })?.process
        else { return false }
        let status = leader.core.status
        // a learner with a slow disk need not ever be quite where the leader is
        let goal = self.goal ?? status.commit
        self.goal = goal
        return status.membership.members.allSatisfy { member in
            guard let node = index(of: member.id), masters[node].isRunning else { return true }
            guard let process = masters[node].process else { return scar.spared.contains(node) }
            return scar.spared.contains(node)
                || (process.applied >= goal && process.status.term == status.term)
        }
    }
}
