// Sends and retries this node's requests to join a Raft cluster or to record a new address.
extension Bootstrap {
    /// Persists the decision to join the cluster of the master at `address`.
    ///
    /// The decision cannot be undone.
    mutating func join(_ identity: ClusterIdentity, at address: String) {
        guard persisting == nil else { return }
        persisting = .joining
        joiningAs = identity
        if !joiningVia.contains(address) {
            joiningVia.append(address)
            if joiningVia.count > PeerList.limit { joiningVia.removeFirst() }
        }
        actions.append(.persistJoining(identity, via: joiningVia))
        // Store the addresses of all the cluster's masters, because the master at `address` may go
        // down.
        let known = hints
        for hello in hellos where hello.identity?.cluster == identity.cluster {
            for member in hello.members where member.id != me && hints.count < PeerList.limit {
                let hint = AddressHint(node: member.id, address: member.address)
                if !hints.contains(hint) { hints.append(hint) }
            }
        }
        if hints != known { actions.append(.persistHints(hints)) }
    }

    /// Sends a join request to a master of the chosen cluster, if it is time for the next attempt.
    mutating func askToJoin(_ now: Milliseconds) {
        guard persisting == nil, let identity, membership[me] == nil || status?.leader == nil,
            joining.isDue(now, timeout: settings.requestTimeout),
            let target = target(of: joining)
        else { return }
        joining.sent(to: target, at: now)
        let request = JoinRequest(
            node: me, boot: boot, address: advertise, addressVersion: addressVersion,
            identity: identity)
        actions.append(.join(at: target, request))
    }

    /// Asks the leader to record this node's address if it differs from the one in the log.
    mutating func announce(_ now: Milliseconds) {
        guard phase == .member, let identity, let status, let record = membership[me],
            record.address != advertise, probe == nil
        else {
            if announcing != RetryState() { announcing = RetryState() }
            return
        }
        guard announcing.isDue(now, timeout: settings.requestTimeout) else { return }
        if status.role == .leader {
            guard status.hasCommittedInTerm else { return }
            announcing.nextAt = now + settings.requestTimeout / 2
            actions.append(
                .propose(.readdress(id: me, address: advertise, version: addressVersion)))
            return
        }
        let leader = status.leader.flatMap { addresses(of: $0).first }
        guard let target = announcing.redirect ?? leader else { return }
        announcing.sent(to: target, at: now)
        let request = ReaddressRequest(
            node: me, boot: boot, address: advertise, version: addressVersion, identity: identity)
        actions.append(.readdress(at: target, request))
    }

    /// Handles the response to ``Action/join(at:_:)``.
    public mutating func handleJoinResponse(
        _ response: JoinResponse, from address: String, now: Milliseconds
    ) {
        guard stopReason == nil, joining.asked == address else { return }
        heed(response, \.joining, from: address, now: now)
        settle(now)
    }

    /// Handles the response to ``Action/readdress(at:_:)``.
    public mutating func handleReaddressResponse(
        _ response: JoinResponse, from address: String, now: Milliseconds
    ) {
        guard stopReason == nil, announcing.asked == address else { return }
        heed(response, \.announcing, from: address, now: now)
        settle(now)
    }

    private mutating func heed(
        _ response: JoinResponse, _ path: WritableKeyPath<Bootstrap, RetryState>,
        from address: String,
        now: Milliseconds
    ) {
        var asking = self[keyPath: path]
        asking.asked = nil
        switch response {
        case .accepted:
            // Schedule a retry anyway, in case the accepted change never appears in this node's
            // log.
            asking.hops = 0
            asking.pendingReason = nil
            asking.nextAt = now + settings.requestTimeout
        case .redirect(let leader, let next):
            asking.hops += 1
            if isOwn(next) {
                asking.fail(
                    BootstrapMessages.recordedAsMe(leader, next), at: now,
                    pause: settings.lineInterval)
            } else if asking.hops > settings.redirectLimit || next.isEmpty {
                let reason = "too many leader redirects (\(settings.redirectLimit))"
                asking.fail(reason, at: now, pause: settings.requestTimeout / 2)
            } else {
                asking.redirect = next
                asking.nextAt = now
            }
        case .retry(let reason):
            asking.hops = 0
            asking.pendingReason = "\(address): \(reason)"
            asking.nextAt = now + settings.retryPause
        case .refused(let reason):
            asking.fail(
                "\(address) rejected the request: \(reason)", at: now, pause: settings.lineInterval)
        case .duplicate(let other):
            stop(BootstrapMessages.copied(me, other))
        }
        self[keyPath: path] = asking
    }

    /// Returns the address for the next attempt.
    ///
    /// A redirect is always followed. Otherwise the leader is tried first, and then each responding
    /// master in turn.
    private func target(of asking: RetryState) -> String? {
        if let redirect = asking.redirect { return redirect }
        let all = responding.filter { $0.hello.phase == .member && $0.hello.identity == identity }
        let direct = all.filter { isDirect($0.contact.address, to: $0.hello) }
        let members = direct.isEmpty ? all : direct
        if members.isEmpty { return nil }
        if asking.turn == 0,
            let leader = members.first(where: { $0.hello.leader?.id == $0.hello.node })
        {
            return leader.contact.address
        }
        return members[asking.turn % members.count].contact.address
    }
}
