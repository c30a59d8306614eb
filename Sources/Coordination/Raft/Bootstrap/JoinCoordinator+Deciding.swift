// Drives the pending Raft membership requests, and judges which masters are alive.
extension JoinCoordinator {
    /// The outcome of advancing a request.
    enum Step {
        /// The request is finished with this response.
        case done(JoinResponse)
        /// The request waits for a commit, a timer, or a probe of which node is at an address.
        case wait
        /// The request needs this change to be proposed.
        case change(MembershipChange)
    }

    /// Advances every pending request as far as possible.
    mutating func work(_ now: Milliseconds) {
        guard let status = current else {
            // Until `RaftCore` reports a status, there is no leader to redirect to.
            expire(now, reason: "this master has not joined a cluster yet")
            return
        }
        settlePending(status, now)
        guard status.role == .leader else {
            redirectAll(status, now)
            return
        }
        watchLearners(status, now)
        reportRegressed(status, now)
        var open: [JoinTask] = []
        let waiting = jobs
        jobs = []
        for var job in waiting {
            job.wants = nil
            switch step(&job, status, now) {
            case .done(let response):
                finish(job, response)
                continue
            case .wait:
                break
            case .change(let change):
                job.wants = change
                propose(change, status, now)
            }
            if now >= job.until {
                finish(job, .retry(reason: job.pendingReason ?? "not committed yet"))
            } else {
                open.append(job)
            }
        }
        jobs = open
    }

    private mutating func expire(_ now: Milliseconds, reason: String) {
        for job in jobs where now >= job.until { finish(job, .retry(reason: reason)) }
        jobs.removeAll { now >= $0.until }
    }

    private mutating func redirectAll(_ status: RaftStatus, _ now: Milliseconds) {
        learners = []
        regressed = []
        pending = nil
        let leader = status.leader == me || leaderAddress.isEmpty ? nil : status.leader
        var open: [JoinTask] = []
        for job in jobs {
            if job.isDone(as: status, leader: leader) {
                finish(job, .accepted)
            } else if let leader {
                finish(job, .redirect(leader: leader, address: leaderAddress))
            } else {
                open.append(job)
            }
        }
        jobs = open
        expire(now, reason: JoinCoordinator.noLeader)
    }

    /// Clears the pending change once it is committed or has timed out.
    private mutating func settlePending(_ status: RaftStatus, _ now: Milliseconds) {
        guard let pending else { return }
        let isThere = JoinCoordinator.shows(pending.change, status.membership)
        if isThere && status.commit >= status.membershipIndex {
            self.pending = nil
        } else if now >= pending.until {
            self.pending = nil
            // The proposal may have been lost. Before retrying, check again which node responds at
            // the request's address, since it may be a different node by now.
            for position in jobs.indices where jobs[position].wants == pending.change {
                jobs[position].probe = .wanted
            }
        }
    }

    /// Returns whether `membership` already reflects `change`.
    static func shows(_ change: MembershipChange, _ membership: Membership) -> Bool {
        switch change {
        case .addLearner(let id, _): membership[id] != nil
        case .replace(let gone, let id, _): membership[gone] == nil && membership[id] != nil
        case .promote(let id): membership[id]?.role == .voter
        case .remove(let id): membership[id] == nil
        case .readdress(let id, let address, let version):
            membership[id].map { $0.address == address || $0.addressVersion > version } ?? true
        }
    }

    private mutating func propose(
        _ change: MembershipChange, _ status: RaftStatus, _ now: Milliseconds
    ) {
        guard pending == nil, now >= proposeAt, status.hasCommittedInTerm,
            status.commit >= status.membershipIndex
        else { return }
        pending = (change, now + requestTimeout)
        actions.append(.change(change))
    }

    /// Promotes learners that have caught up, and logs those that lag.
    private mutating func watchLearners(_ status: RaftStatus, _ now: Milliseconds) {
        let ids = status.membership.members.filter { $0.role == .learner }.map(\.id)
        learners.removeAll { !ids.contains($0.id) }
        for id in ids {
            if !learners.contains(where: { $0.id == id }) {
                learners.append(Learner(id: id, reportAt: now + JoinCoordinator.learnerInterval))
            }
            let progress = status.progress.first { $0.id == id }
            if progress?.isCaughtUp == true { propose(.promote(id), status, now) }
            for position in learners.indices
            where learners[position].id == id && now >= learners[position].reportAt {
                learners[position].reportAt = now + JoinCoordinator.learnerInterval
                let heard = progress?.lastHeard.map { "last contact \(silence($0)) ms ago" }
                let text =
                    "learner \(BootstrapMessages.id(id)) (\(status.membership[id]?.address ?? "")) has not "
                    + "caught up: \(progress?.match ?? 0) of \(status.commit), "
                    + "\(heard ?? "no contact"); it has no vote"
                actions.append(.say(BootstrapLine(text, .warning)))
            }
        }
    }

    /// Logs members that have lost entries they had acknowledged.
    private mutating func reportRegressed(_ status: RaftStatus, _ now: Milliseconds) {
        let ids = status.progress.filter(\.hasRegressed).map(\.id)
        regressed.removeAll { !ids.contains($0.id) }
        for id in ids {
            let position = regressed.firstIndex { $0.id == id } ?? regressed.endIndex
            if position == regressed.endIndex { regressed.append(Learner(id: id, reportAt: now)) }
            guard now >= regressed[position].reportAt else { continue }
            regressed[position].reportAt = now + JoinCoordinator.learnerInterval
            let address = status.membership[id]?.address ?? ""
            actions.append(.say(BootstrapLine(BootstrapMessages.regressed(id, address), .error)))
        }
    }

    func silence(_ heard: Milliseconds) -> Milliseconds {
        statusAt > heard ? statusAt - heard : 0
    }

    /// Whether this node has been leader long enough to know which members are alive.
    var hasLivenessData: Bool {
        leaderSince.map { statusAt >= $0 + timing.responseTimeout } ?? false
    }

    /// Returns whether a member was responsive at the time of the last status.
    func isAlive(_ id: NodeID, _ status: RaftStatus) -> Bool {
        if id == me { return true }
        guard let heard = status.progress.first(where: { $0.id == id })?.lastHeard else {
            return false
        }
        return silence(heard) <= timing.responseTimeout
    }

    /// Returns whether a member has been silent long enough to be replaced.
    ///
    /// The wait is long because a member that changed its address is also silent while it looks for
    /// the leader.
    func isReplaceable(_ id: NodeID, _ status: RaftStatus) -> Bool {
        let heard = status.progress.first { $0.id == id }?.lastHeard
        guard let since = heard ?? leaderSince else { return false }
        return id != me
            && silence(since) > JoinCoordinator.replacementTimeouts * timing.responseTimeout
    }

    /// Returns whether a quorum would be alive after removing a member.
    func hasQuorum(without id: NodeID, _ status: RaftStatus) -> Bool {
        var rest = status.membership
        rest.remove(id)
        let alive = rest.voters.filter { isAlive($0, status) }
        return !rest.voters.isEmpty && alive.count >= rest.quorum
    }
}
