extension Bootstrap {
    /// A ``Hello`` arrived, the first or a later one of a connection.
    ///
    /// `address` is what was dialed for it, `nil` on an accepted connection.
    public mutating func heard(
        _ hello: Hello, address: String?, connection: ConnectionEnds, now: Milliseconds
    ) {
        guard ending == nil else { return }
        if hello.node == me {
            heardMyself(hello.boot, dialedAs: hello.dialedAs, address: address)
        } else {
            if let address {
                answered(hello, at: address, connection, now: now)
            } else {
                visited(hello, connection, now: now)
            }
            heed(hello, at: address ?? hello.advertise)
        }
        settle(now)
    }

    /// Whoever answers at an address does not know this node's machine as that of a master, and says who it is.
    public mutating func refused(
        by node: NodeID, boot: UInt64, at address: String, now: Milliseconds
    ) {
        guard ending == nil else { return }
        if node == me {
            heardMyself(boot, dialedAs: address, address: address)
        } else if let position = contacts.firstIndex(where: { $0.address == address }) {
            let firstAt = contacts[position].rejection?.firstAt ?? now
            contacts[position].rejection = Rejection(node: node, firstAt: firstAt, lastAt: now)
        }
        settle(now)
    }

    /// A master of an unknown machine called, and was refused.
    public mutating func turnedAway(_ host: String, now: Milliseconds) {
        guard ending == nil else { return }
        stranger = (host, now + Bootstrap.strangerMemory)
        settle(now)
    }

    /// An address could not be dialed ("refused", "timed out", "no such host"), or the connection
    /// dialed there ended ("disconnected").
    public mutating func unreachable(_ address: String, reason: String, now: Milliseconds) {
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

    /// A connection to or from this very node; or a process with a copy of its directory.
    private mutating func heardMyself(
        _ boot: UInt64, dialedAs: String, address: String?
    ) {
        guard let address else {
            // an accepted one proves a copy only if it is no left-over of the last start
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
            stop(Texts.copied(me, address))
        }
    }

    private mutating func answered(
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
        let before = visitors.first { $0.hello.node == hello.node && $0.hello.boot == hello.boot }
        let isNew = before == nil
        visitors.removeAll { $0.hello.node == hello.node }
        visitors.append(Visitor(hello: hello, connection: connection, since: before?.since ?? now))
        if visitors.count > Visitor.limit { visitors.removeFirst() }
        guard isNew else { return }
        refreshContacts()
        // whoever has just started is not left waiting for the end of a pause
        let missing = contacts.filter { !$0.isSelf && $0.hello == nil }.map(\.address)
        let known = addresses(of: hello.node).filter(missing.contains)
        for address in known.isEmpty ? missing : known { actions.append(.dialNow(address)) }
    }

    /// What others say about this node's place in its cluster.
    private mutating func heed(_ hello: Hello, at address: String) {
        guard let identity, let theirs = hello.identity, persisting == nil else { return }
        if theirs.cluster != identity.cluster {
            heedClaim(hello)
        } else if theirs.epoch > identity.epoch, hello.phase == .member {
            if phase == .joining, (status?.lastIndex ?? 0) == 0 {
                join(theirs, at: address)
            } else {
                fallSilent(Texts.leftBehind(theirs.epoch))
            }
        }
    }

    /// A leader says that this node was removed.
    ///
    /// Its word may be older than this node's joining: on another connection, or of a leader that
    /// was deposed. Then its index is one that this node knows, or its term is over.
    mutating func heedRemoval() {
        guard phase == .member, let status else { return }
        for hello in hellos where hello.phase == .member && hello.identity == identity {
            if let index = hello.removedYouAt, index > status.commit, hello.term >= status.term {
                removed(at: index)
                return
            }
        }
    }

    /// The core was told that this node was removed, and the leader does not count it.
    ///
    /// While it asks to be a member again both may be older than the answer.
    mutating func heedOwnRemoval(_ now: Milliseconds) {
        guard let status, let index = status.removedAt, isCounted(in: status.term) == false,
            phase != .joining || (joining.asked == nil && now >= joining.nextAt)
        else { return }
        removed(at: index)
    }

    /// Whether the leader has this node for a member; `nil` while no leader has said anything.
    ///
    /// The log alone does not tell: a node that was removed before it knew that it had joined asks
    /// again, and while it catches up it reads of the removal first and of its return later.
    func isCounted(in term: Term) -> Bool? {
        hellos.first { hello in
            hello.phase == .member && hello.identity == identity && hello.term >= term
                && hello.leader?.id == hello.node
        }.map { hello in hello.members.contains { $0.id == me } }
    }

    /// A cluster dials this node's address to find a member of its own there.
    private mutating func heedClaim(_ hello: Hello) {
        guard phase == .member || phase == .pledged, membership.members.count == 1,
            !hasAllocated, !mayDepart, let claim = Bootstrap.claim(in: hello, against: me)
        else { return }
        fallSilent(Texts.claimed(claim, hello, mine: name, isFenced: true))
    }

    /// The member that the speaker expected at the address it dialed.
    static func claim(in hello: Hello, against node: NodeID) -> Member? {
        guard hello.phase == .member, !hello.dialedAs.isEmpty else { return nil }
        return hello.members.first { $0.address == hello.dialedAs && $0.id != node }
    }
}
