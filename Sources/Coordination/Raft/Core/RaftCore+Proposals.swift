extension RaftCore {
    /// Appends a command and returns its position in the log.
    ///
    /// The command has succeeded when an entry with this index *and* term is applied. Another term
    /// at this index means that the command was lost.
    public mutating func propose(
        _ payload: [UInt8], now: Milliseconds
    ) throws(ProposalRefusal) -> (index: LogIndex, term: Term) {
        advance(now)
        try requireActiveLeader()
        // An oversized command is accepted if there are no uncommitted entries.
        let cost = payload.count + 32
        guard
            leadership.uncommittedBytes == 0
                || leadership.uncommittedBytes + cost <= settings.uncommittedBytes
        else { throw .overloaded }
        let entry = add(.command, payload: payload)
        return (entry.index, entry.term)
    }

    private func requireActiveLeader() throws(ProposalRefusal) {
        guard role == .leader else { throw .notLeader(leader: leader) }
        guard leadership.transfer == nil else { throw .transferring }
    }

    /// Proposes a membership change, which takes effect immediately and is reverted if its entry is
    /// truncated.
    ///
    /// The previous change and an entry of this term must be committed first. Otherwise two leaders
    /// could create memberships whose quorums do not overlap.
    public mutating func change(
        _ change: MembershipChange, now: Milliseconds
    ) throws(ProposalRefusal) -> (index: LogIndex, term: Term) {
        advance(now)
        try requireActiveLeader()
        guard hasCommittedInTerm, history.latest.index <= commit else { throw .changeUnderWay }
        let old = history.latest
        let membership = try changed(old.membership, by: change)
        let entry = add(.membership, payload: membership.encoded)
        history.append(
            .init(index: entry.index, identity: old.identity, membership: membership))
        for member in old.membership.members
        where member.id != id && membership[member.id] == nil {
            leadership.leaving.append((id: member.id, index: entry.index))
        }
        membershipChanged()
        return (entry.index, entry.term)
    }

    private func changed(
        _ old: Membership, by change: MembershipChange
    ) throws(ProposalRefusal) -> Membership {
        var membership = old
        switch change {
        case .addLearner(let id, let address):
            guard id != 0, !address.isEmpty else {
                throw .invalidChange("a member needs an id and an address")
            }
            guard old[id] == nil else { throw .invalidChange("node \(id) is already a member") }
            guard old.members.count < Membership.limit else {
                throw .invalidChange("a cluster has at most \(Membership.limit) members")
            }
            let version = old.nextAddressVersion(at: address, besides: id)
            membership.set(
                Member(id: id, role: .learner, address: address, addressVersion: version))
        case .replace(let gone, let id, let address):
            // Removing and adding in one log entry is safe: the new node is only a learner, so at
            // most one voter changes.
            let rest = try changed(old, by: .remove(gone))
            return try changed(rest, by: .addLearner(id: id, address: address))
        case .promote(let id):
            guard var member = old[id], member.role == .learner else {
                throw .invalidChange("node \(id) is not a learner")
            }
            guard let peer = leadership.peers.first(where: { $0.id == id }), isCaughtUp(peer)
            else { throw .invalidChange("node \(id) has not caught up with the commit index") }
            member.role = .voter
            membership.set(member)
        case .remove(let id):
            guard old[id] != nil else { throw .invalidChange("node \(id) is not a member") }
            guard old.voters != [id] else {
                throw .invalidChange("node \(id) is the last voter")
            }
            membership.remove(id)
        case .readdress(let id, let address, let version):
            guard var member = old[id], !address.isEmpty else {
                throw .invalidChange("node \(id) is not a member, or the address is empty")
            }
            guard version > member.addressVersion else {
                throw .invalidChange(
                    "address version \(version) of node \(id) is not newer than "
                        + "\(member.addressVersion)")
            }
            member.address = address
            member.addressVersion = max(version, old.nextAddressVersion(at: address, besides: id))
            membership.set(member)
        }
        return membership
    }

    // MARK: LeaderProgress transfer

    /// Transfers leadership to a voter, by default the most up-to-date one.
    ///
    /// Proposals are refused until the target takes over or ``RaftTiming/transferTimeout`` passes.
    public mutating func transfer(to target: NodeID?, now: Milliseconds) throws(ProposalRefusal) {
        advance(now)
        try requireActiveLeader()
        guard history.latest.index <= commit else { throw .changeUnderWay }
        guard let target = target ?? bestSuccessor() else {
            throw .invalidChange("no other voter is reachable")
        }
        guard let peer = leadership.peers.first(where: { $0.id == target }),
            history.latest.membership.isVoter(target)
        else { throw .invalidChange("node \(target) is not another voter") }
        guard isCaughtUp(peer) else {
            throw .invalidChange("node \(target) is unreachable or has not caught up")
        }
        leadership.transfer = .init(
            target: target, deadline: self.now + timing.transferTimeout, isTimeoutNowSent: false)
        sendTimeoutNowIfReady()
    }

    /// Sends `timeoutNow` to the transfer's target once it has the whole log.
    mutating func sendTimeoutNowIfReady() {
        guard let transfer = leadership.transfer, !transfer.isTimeoutNowSent,
            let peer = leadership.peers.first(where: { $0.id == transfer.target }),
            peer.match == log.lastIndex
        else { return }
        leadership.transfer?.isTimeoutNowSent = true
        send(.timeoutNow, to: transfer.target)
    }
}
