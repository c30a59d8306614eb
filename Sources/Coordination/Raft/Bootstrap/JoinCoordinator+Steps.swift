import Model

// The leader's next step for each kind of Raft membership request. Before recording an address, the
// leader probes it: it connects to find out which node is there.
extension JoinCoordinator {
    /// Advances one request as far as it can go now, and returns what it needs next.
    mutating func step(
        _ job: inout JoinTask, _ status: RaftStatus, _ now: Milliseconds
    ) -> Step {
        switch job.kind {
        case .join, .add: stepJoin(&job, status, now)
        case .readdress(let version): stepReaddress(&job, version, status, now)
        case .remove: stepRemove(&job, status, now)
        case .transfer: stepTransfer(&job, status, now)
        }
    }

    /// Adds a node as a learner, once a probe has confirmed that it is at the address.
    private mutating func stepJoin(
        _ job: inout JoinTask, _ status: RaftStatus, _ now: Milliseconds
    ) -> Step {
        if job.kind == .join, let known = status.membership[job.node],
            known.address == job.address
        {
            return status.commit >= status.membershipIndex ? .done(.accepted) : .wait
        }
        guard let result = ask(&job.probe, job.address, now) else { return .wait }
        if let refusal = rejectionReason(to: result, &job, status) { return .done(refusal) }
        let isSettled = status.commit >= status.membershipIndex
        if let known = status.membership[job.node] {
            if known.address == job.address { return isSettled ? .done(.accepted) : .wait }
            // The node was already added under another address.
            return .change(
                .readdress(
                    id: job.node, address: job.address, version: known.nextAddressVersion))
        }
        guard isSettled else { return .wait }
        if let holder = status.membership.latest(at: job.address) {
            return replace(holder, &job, status)
        }
        if status.membership.members.count >= Membership.limit {
            let reason = "the cluster has the maximum of \(Membership.limit) members; "
            return .done(.refused(reason: reason + "remove one: weed raft remove"))
        }
        return .change(.addLearner(id: job.node, address: job.address))
    }

    /// Replaces a member whose address now belongs to a new node, as after a disk replacement.
    private func replace(
        _ holder: Member, _ job: inout JoinTask, _ status: RaftStatus
    ) -> Step {
        guard hasLivenessData else { return .wait }
        let id = BootstrapMessages.id(holder.id)
        guard isReplaceable(holder.id, status) else {
            let heard = status.progress.first { $0.id == holder.id }?.lastHeard
            let isAlive =
                heard.map { silence($0) <= timing.responseTimeout / 4 } ?? (holder.id == me)
            guard isAlive else {
                job.pendingReason = "member \(id) at \(job.address) may still be alive"
                return .wait
            }
            return .done(
                .refused(reason: "\(job.address) is the address of member \(id), which is alive"))
        }
        guard holder.role == .learner || hasQuorum(without: holder.id, status) else {
            return .done(
                .retry(
                    reason: "member \(id) at \(job.address) is unreachable, but cannot be removed: "
                        + "the remaining masters have no quorum"))
        }
        return .change(.replace(holder.id, with: job.node, address: job.address))
    }

    /// Returns a refusal if the probed node may not join, or `nil` if it may.
    private func rejectionReason(
        to result: ProbeResult, _ job: inout JoinTask, _ status: RaftStatus
    ) -> JoinResponse? {
        switch result {
        case .failed(let reason):
            let text = "cannot reach \(job.address) from here: \(reason)"
            return .refused(reason: job.isAdmin ? text : text + "; start it with -ip=<its address>")
        case .responded(let hello):
            if job.kind == .add {
                if hello.node == me { return .refused(reason: "\(job.address) is the leader") }
                job.node = hello.node
            }
            guard hello.node == job.node else {
                return .refused(
                    reason:
                        "the node at \(job.address) is \(BootstrapMessages.id(hello.node)), not "
                        + "\(BootstrapMessages.id(job.node)); start it with -ip=<its address>")
            }
            if job.kind == .join, hello.boot != job.boot {
                return .duplicate(address: job.address)
            }
            guard hello.formats.level >= formatLevel else {
                return .refused(
                    reason: "\(job.address) runs an earlier release, which cannot read this "
                        + "cluster's state; install the release of the other masters there")
            }
            let removed = JoinResponse.refused(
                reason:
                    "node \(BootstrapMessages.id(job.node)) was removed; run weed raft reset there")
            if hello.phase == .removed { return removed }
            if let theirs = hello.identity, let mine = status.identity, theirs != mine {
                return .refused(
                    reason:
                        "\(job.address) is in cluster \(theirs.cluster) (epoch \(theirs.recoveryNumber)), "
                        + "not \(mine.cluster) (epoch \(mine.recoveryNumber)); run weed raft reset there"
                )
            }
            // A delayed join request must not re-add a member that has since been removed.
            let wasMember = job.kind == .join && hello.phase == .member
            return wasMember && status.membership[job.node] == nil ? removed : nil
        }
    }

    /// Records a member's new address, unless a copy of that member still runs at the old one.
    private mutating func stepReaddress(
        _ job: inout JoinTask, _ version: UInt64, _ status: RaftStatus, _ now: Milliseconds
    ) -> Step {
        guard let known = status.membership[job.node] else {
            return .done(.refused(reason: "node \(BootstrapMessages.id(job.node)) is not a member"))
        }
        if known.address == job.address {
            return status.commit >= status.membershipIndex ? .done(.accepted) : .wait
        }
        if known.addressVersion >= version {
            return .done(.retry(reason: "a newer address is recorded: \(known.address)"))
        }
        guard version - known.addressVersion < JoinCoordinator.versionJumpLimit else {
            return .done(
                .refused(
                    reason:
                        "address version \(version) cannot follow version \(known.addressVersion)"))
        }
        guard let result = ask(&job.probe, job.address, now) else { return .wait }
        switch result {
        case .failed(let reason):
            return .done(
                .refused(reason: "cannot reach \(job.address) from here: \(reason)"))
        case .responded(let hello):
            guard hello.node == job.node, hello.identity == status.identity else {
                return .done(
                    .refused(
                        reason:
                            "the node at \(job.address) is \(BootstrapMessages.id(hello.node)), not "
                            + "\(BootstrapMessages.id(job.node)) of this cluster"))
            }
            if hello.boot != job.boot { return .done(.duplicate(address: job.address)) }
        }
        if !HostPort.same(known.address, job.address) {
            // Probe the old address too. If another process with this node id still runs there, the
            // master has not moved: its state directory was copied.
            job.oldAddress = known.address
            guard let old = ask(&job.oldProbe, known.address, now) else { return .wait }
            if case .responded(let hello) = old, hello.node == job.node, hello.boot != job.boot {
                return .done(.duplicate(address: known.address))
            }
        }
        return .change(.readdress(id: job.node, address: job.address, version: version))
    }

    /// Removes a member if the others keep a quorum; a leader first tries to hand over.
    private mutating func stepRemove(
        _ job: inout JoinTask, _ status: RaftStatus, _ now: Milliseconds
    ) -> Step {
        let isSettled = status.commit >= status.membershipIndex
        guard let known = status.membership[job.node] else {
            guard isSettled else { return .wait }
            if job.pendingReason != nil { return .done(.accepted) }
            return .done(.refused(reason: "node \(BootstrapMessages.id(job.node)) is not a member"))
        }
        if known.role == .voter {
            if status.membership.voters.count == 1 {
                return .done(.refused(reason: "it is the last voter"))
            }
            guard hasLivenessData else { return .wait }
            guard hasQuorum(without: job.node, status) else {
                let reason = "too few masters are reachable: removing it would lose quorum"
                return .done(.refused(reason: reason))
            }
        }
        job.pendingReason = "the removal is not committed yet"
        if job.node == me {
            guard let asked = job.transferAt else {
                job.transferAt = now
                actions.append(.transfer(nil))
                return .wait
            }
            // If the transfer times out, this node stays leader until its own removal is committed.
            if now < asked + transferTimeout { return .wait }
        }
        return .change(.remove(job.node))
    }

    /// Transfers the leadership to the requested voter, or to any if the task's node is 0.
    private mutating func stepTransfer(
        _ job: inout JoinTask, _ status: RaftStatus, _ now: Milliseconds
    ) -> Step {
        if job.node == me { return .done(.accepted) }
        if job.node != 0 {
            guard status.membership.isVoter(job.node) else {
                return .done(
                    .refused(reason: "node \(BootstrapMessages.id(job.node)) is not a voter"))
            }
            guard isAlive(job.node, status) else {
                return .done(
                    .refused(reason: "node \(BootstrapMessages.id(job.node)) is unreachable"))
            }
        } else if status.membership.voters.count < 2 {
            return .done(.refused(reason: "there is no other voter"))
        }
        guard let asked = job.transferAt else {
            // `RaftCore` refuses a transfer while a membership change is pending or the target
            // lags. On slow disks either can last for seconds, so wait.
            guard status.commit >= status.membershipIndex else { return .wait }
            let successors = status.progress.filter {
                job.node == 0 ? status.membership.isVoter($0.id) : $0.id == job.node
            }
            guard successors.contains(where: \.isCaughtUp) else {
                job.pendingReason = "the target master has not caught up"
                return .wait
            }
            job.transferAt = now
            job.until = max(job.until, now + transferTimeout)
            actions.append(.transfer(job.node == 0 ? nil : job.node))
            return .wait
        }
        guard now < asked + transferTimeout else {
            return .done(
                .refused(reason: "leadership transfer failed; this master is still the leader"))
        }
        return .wait
    }

    /// Starts the probe if necessary, and returns its result or `nil` while it is in flight.
    private mutating func ask(
        _ probe: inout JoinTask.Probe, _ address: String, _ now: Milliseconds
    ) -> ProbeResult? {
        switch probe {
        case .wanted:
            probe = .sent(now)
            actions.append(.probe(address))
            return nil
        case .sent(let at):
            guard now >= at + JoinCoordinator.probeTimeout else { return nil }
            probe = .done(.failed(reason: "timed out"))
            return .failed(reason: "timed out")
        case .done(let result):
            return result
        }
    }
}
