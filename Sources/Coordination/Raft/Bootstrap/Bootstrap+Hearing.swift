// Handles connection events: handshakes from other masters, rejections and failures.
extension Bootstrap {
    /// Handles a ``Hello``, either a connection's handshake or a later update.
    ///
    /// `address` is the dialed address, or `nil` for an inbound connection.
    public mutating func heard(
        _ hello: Hello, address: String?, connection: ConnectionEnds, now: Milliseconds
    ) {
        guard stopReason == nil else { return }
        if hello.node == me {
            handleOwnID(hello.boot, dialedAs: hello.dialedAs, address: address)
        } else {
            if let address {
                responded(hello, at: address, connection, now: now)
            } else {
                visited(hello, connection, now: now)
            }
            heed(hello, at: address ?? hello.advertise)
        }
        settle(now)
    }

    /// Records that the node at `address` rejected a connection because it does not know this host
    /// as a master.
    public mutating func refused(
        by node: NodeID, boot: UInt64, at address: String, now: Milliseconds
    ) {
        guard stopReason == nil else { return }
        if node == me {
            handleOwnID(boot, dialedAs: address, address: address)
        } else if let position = contacts.firstIndex(where: { $0.address == address }) {
            let firstAt = contacts[position].rejection?.firstAt ?? now
            contacts[position].rejection = Rejection(node: node, firstAt: firstAt, lastAt: now)
        }
        settle(now)
    }

    /// Records that this node rejected a connection from a master on an unknown host.
    public mutating func rejectedHost(_ host: String, now: Milliseconds) {
        guard stopReason == nil else { return }
        unknownPeer = (host, now + Bootstrap.unknownPeerRetention)
        settle(now)
    }

    /// Records that dialing `address` failed or that the connection to it closed.
    public mutating func unreachable(_ address: String, reason: ContactFailure, now: Milliseconds) {
        for position in contacts.indices where contacts[position].address == address {
            contacts[position].hello = nil
            contacts[position].failure = reason
        }
        if probe == address { probe = nil }
        if joining.asked == address {
            joining.fail("\(address): \(reason)", at: now, pause: settings.retryPause)
        }
        if announcing.asked == address {
            announcing.fail("\(address): \(reason)", at: now, pause: settings.retryPause)
        }
        settle(now)
    }

    /// Handles a peer with this node's id.
    ///
    /// The random per-process id `boot` tells whether the peer is this process or runs on a copy of
    /// this node's directory.
    private mutating func handleOwnID(
        _ boot: UInt64, dialedAs: String, address: String?
    ) {
        guard let address else {
            // On an inbound connection, a different boot id does not prove that the directory was
            // copied. The connection may be left over from this node's previous run.
            if boot == self.boot { isMe(dialedAs) }
            return
        }
        if boot == self.boot {
            if probe == address { probe = nil }
            for position in contacts.indices where contacts[position].address == address {
                contacts[position].hello = nil
            }
            isMe(address)
        } else {
            stop(BootstrapMessages.copied(me, address))
        }
    }

    private mutating func responded(
        _ hello: Hello, at address: String, _ connection: ConnectionEnds, now: Milliseconds
    ) {
        if probe == address { probe = nil }
        for position in contacts.indices where contacts[position].address == address {
            let last = contacts[position].hello
            if last?.node != hello.node || last?.boot != hello.boot {
                contacts[position].heardAt = now
            }
            contacts[position].hello = hello
            contacts[position].isLocal = connection.isLocal
            contacts[position].isSelf = false
            contacts[position].failure = nil
            contacts[position].rejection = nil
        }
        ownNames.removeAll { $0 == address }
        if hello.identity?.cluster == identity?.cluster { remember(hello.node, at: address) }
    }

    private mutating func visited(_ hello: Hello, _ connection: ConnectionEnds, now: Milliseconds) {
        let before = inboundPeers.first {
            $0.hello.node == hello.node && $0.hello.boot == hello.boot
        }
        let isNew = before == nil
        inboundPeers.removeAll { $0.hello.node == hello.node }
        inboundPeers.append(
            InboundPeer(hello: hello, connection: connection, since: before?.since ?? now))
        if inboundPeers.count > InboundPeer.limit { inboundPeers.removeFirst() }
        guard isNew else { return }
        refreshContacts()
        // The peer has just come up, so dial it without waiting for the reconnect backoff.
        let missing = contacts.filter { !$0.isSelf && $0.hello == nil }.map(\.address)
        let known = addresses(of: hello.node).filter(missing.contains)
        for address in known.isEmpty ? missing : known { actions.append(.dialNow(address)) }
    }

    /// Handles a peer whose cluster id or recovery number differs from this node's.
    ///
    /// If the peer has been through a later forced recovery of this cluster, this node stops
    /// serving. A node that is still joining and has an empty log joins the recovered cluster
    /// instead.
    private mutating func heed(_ hello: Hello, at address: String) {
        guard let identity, let theirs = hello.identity, persisting == nil else { return }
        if theirs.cluster != identity.cluster {
            checkAddressClaim(hello)
        } else if theirs.recoveryNumber > identity.recoveryNumber, hello.phase == .member {
            if phase == .joining, (status?.lastIndex ?? 0) == 0 {
                join(theirs, at: address)
            } else {
                stopServing(BootstrapMessages.leftBehind(theirs.recoveryNumber))
            }
        }
    }

    /// Stops serving if a leader's ``Hello`` says that this node was removed.
    ///
    /// A notice that was delayed or comes from a deposed leader may be older than this node's
    /// joining. A notice is therefore ignored if its log index is already committed here, or if its
    /// term is stale.
    mutating func checkRemovalNotice() {
        guard phase == .member, let status else { return }
        for hello in hellos where hello.phase == .member && hello.identity == identity {
            if let index = hello.removedYouAt, index > status.commit, hello.term >= status.term {
                removed(at: index)
                return
            }
        }
    }

    /// Stops serving if ``RaftCore`` reports this node's removal and the leader confirms it.
    ///
    /// The check is skipped during a join request, which may be adding this node again.
    mutating func checkRemovalInLog(_ now: Milliseconds) {
        guard let status, let index = status.removedAt, isCounted(in: status.term) == false,
            phase != .joining || (joining.asked == nil && now >= joining.nextAt)
        else { return }
        removed(at: index)
    }

    /// Returns whether the leader counts this node as a Raft member, or `nil` if no leader of
    /// `term` or later is connected.
    ///
    /// The local log cannot tell: a node that was added, removed and added again replays its
    /// removal before it reaches the second addition.
    func isCounted(in term: Term) -> Bool? {
        hellos.first { hello in
            hello.phase == .member && hello.identity == identity && hello.term >= term
                && hello.leader?.id == hello.node
        }.map { hello in hello.members.contains { $0.id == me } }
    }

    /// Stops serving if another cluster expects one of its masters at this node's address.
    ///
    /// The check applies only if this node is alone in its cluster and has allocated no ids, as
    /// after a start with an empty directory. It also requires `-peers=none`, because without that
    /// flag the node may join the other cluster instead of stopping.
    private mutating func checkAddressClaim(_ hello: Hello) {
        guard phase == .member || phase == .pledged, membership.members.count == 1,
            !hasAllocated, !mayDepart, let claim = Bootstrap.claim(in: hello, against: me)
        else { return }
        stopServing(BootstrapMessages.claimed(claim, hello, mine: name, isFenced: true))
    }

    /// Returns the Raft member that the sender of `hello` expected at the address that it dialed.
    ///
    /// Returns `nil` if the sender expected no member there, or expected only `node`.
    static func claim(in hello: Hello, against node: NodeID) -> Member? {
        guard hello.phase == .member, !hello.dialedAs.isEmpty else { return nil }
        return hello.members.first { $0.address == hello.dialedAs && $0.id != node }
    }
}
