import Model

/// An address that this node dials, and the state of the outbound connection to it.
struct Contact: Sendable, Hashable {
    let address: String
    /// Whether the address is an entry of `-peers`, or was discovered through an entry of `-peers`.
    var isListed: Bool
    /// Whether the address leads to this process.
    var isSelf: Bool
    /// The peer's latest ``Hello``, or `nil` while disconnected.
    var hello: Hello?
    /// When the first ``Hello`` of the connection arrived.
    var heardAt: Milliseconds = 0
    /// Whether the peer is on this machine.
    var isLocal = false
    /// Why there is no connection; `nil` while connected or until the first attempt fails.
    var failure: ContactFailure?
    var failureText: String { failure?.description ?? "no response yet" }
    var rejection: Rejection?
}

/// A series of connections that a master rejected because it does not know this host.
struct Rejection: Sendable, Hashable {
    /// How long rejections must continue before they are reported.
    ///
    /// Brief rejections are normal: a starting master rejects peers until it has resolved their
    /// names. A series also expires once no rejection has occurred for `delay`.
    static let delay: Milliseconds = 5000

    var node: NodeID
    var firstAt: Milliseconds
    var lastAt: Milliseconds
}

/// A peer with an inbound connection to this node.
struct InboundPeer: Sendable, Hashable {
    var hello: Hello
    var connection: ConnectionEnds
    /// When the peer's current process first connected.
    var since: Milliseconds

    /// The maximum number of inbound peers tracked; the oldest is evicted first.
    static let limit = 32
}

/// The retry state of a request that is sent to the leader until it succeeds.
struct RetryState: Sendable, Hashable {
    /// The destination of the request in flight, if any.
    var asked: String?
    var askedAt: Milliseconds = 0
    /// The earliest time for the next attempt.
    var nextAt: Milliseconds = 0
    /// The target of the last redirect.
    var redirect: String?
    var hops = 0
    /// The number of failures, used to rotate through the members.
    var turn = 0
    /// Why the last attempt failed.
    var pendingReason: String?

    /// Returns whether a request may be sent now.
    ///
    /// If the request in flight has timed out, this first records it as failed.
    mutating func isDue(_ now: Milliseconds, timeout: Milliseconds) -> Bool {
        if asked != nil {
            guard now >= askedAt + timeout else { return false }
            fail("no response from \(asked ?? "")", at: now)
        }
        return now >= nextAt
    }

    mutating func sent(to address: String, at now: Milliseconds) {
        asked = address
        askedAt = now
    }

    /// Records a failure, so that the next attempt goes to another member.
    mutating func fail(_ reason: String, at now: Milliseconds, pause: Milliseconds = 0) {
        asked = nil
        redirect = nil
        hops = 0
        turn += 1
        pendingReason = reason
        nextAt = now + pause
    }
}

// Tracks the addresses of other masters, and chooses which ones to dial.
extension Bootstrap {
    /// The maximum number of addresses dialed at a time.
    static let contactLimit = 64

    /// The connected contacts, excluding this node.
    var responding: [(contact: Contact, hello: Hello)] {
        contacts.compactMap { contact in
            contact.isSelf ? nil : contact.hello.map { (contact, $0) }
        }
    }

    /// The connected contacts that come from `-peers`.
    var respondingListed: [(contact: Contact, hello: Hello)] {
        responding.filter(\.contact.isListed)
    }

    /// The latest ``Hello`` of every open connection, outbound and inbound.
    var hellos: [Hello] { responding.map(\.hello) + inboundPeers.map(\.hello) }

    /// Whether an address is known to be this process.
    func isOwn(_ address: String) -> Bool {
        if ownNames.contains(address) { return true }
        return settings.ownAddresses.contains { $0.lowercased() == address.lowercased() }
    }

    /// Returns whether a new connection to `address` is certain to reach the sender of `hello`.
    ///
    /// This holds for the sender's own address and for loopback with its port. Any other address
    /// may be a load balancer or a shared name.
    func isDirect(_ address: String, to hello: Hello) -> Bool {
        if address == hello.advertise || address == membership[hello.node]?.address { return true }
        guard let place = HostPort(address) else { return false }
        return ["localhost", "127.0.0.1", "::1"].contains(place.host)
            && place.port == HostPort(hello.advertise)?.port
    }

    /// Returns the candidate addresses of a node, best first.
    ///
    /// The order is: connected addresses, the address that the node advertises, the address in the
    /// Raft log, addresses reported by peers, and each stored ``AddressHint``.
    public func addresses(of node: NodeID) -> [String] {
        var found: [String] = []
        func add(_ address: String) {
            guard !address.isEmpty, !found.contains(address), found.count < 8 else { return }
            if node == me || !isOwn(address) { found.append(address) }
        }
        if node == me { add(advertise) }
        let responses = responding.filter { $0.hello.node == node }
        for (contact, hello) in responses where isDirect(contact.address, to: hello) {
            add(contact.address)
        }
        // Another member's name leads to this node only until DNS catches up.
        for (contact, _) in responses where !isRecorded(contact.address, forOtherThan: node) {
            add(contact.address)
        }
        let recorded = membership[node]
        for visitor in inboundPeers where visitor.hello.node == node {
            let isOlder = visitor.hello.addressVersion < (recorded?.addressVersion ?? 0)
            if !isOlder, visitor.connection.rejectionReason(to: visitor.hello.advertise) == nil {
                add(visitor.hello.advertise)
            }
        }
        if let recorded { add(recorded.address) }
        for hello in hellos where hello.identity?.cluster == identity?.cluster {
            for member in hello.members + (hello.leader.map { [$0] } ?? [])
            where member.id == node { add(member.address) }
        }
        for hint in hints where hint.node == node { add(hint.address) }
        return found
    }

    /// Returns the address to publish for a node; this master may itself dial a different one.
    ///
    /// All masters should publish the same address, so the result is the node's latest announced
    /// address, or else its address in the Raft log. Loopback addresses are avoided if the node is
    /// on another machine.
    public func told(_ node: NodeID) -> String? {
        if node == me { return advertise }
        let recorded = membership[node]
        let announced = hellos.filter { hello in
            hello.node == node && recorded.map { hello.addressVersion > $0.addressVersion } ?? true
        }.max { $0.addressVersion < $1.addressVersion }
        var known = [announced?.advertise ?? "", recorded?.address ?? ""]
        known = known.filter { !$0.isEmpty }
        // Every message between masters comes here, and the search below is slow.
        if let first = known.first, !HostPort.isOnlyHere(first) { return first }
        known += addresses(of: node)
        let isHere =
            responding.contains { $0.hello.node == node && $0.contact.isLocal }
            || inboundPeers.contains { $0.hello.node == node && $0.connection.isLocal }
        if isHere { return known.first }
        return known.first { !HostPort.isOnlyHere($0) } ?? known.first
    }

    /// The addresses to stay connected to.
    public var dialTargets: [String] {
        isEnded ? [] : contacts.filter { !$0.isSelf }.map(\.address)
    }

    /// The current upper bound of the reconnect backoff.
    public var redialLimit: Milliseconds {
        phase != .member || status?.leader == nil ? 250 : 1000
    }

    /// Adds the contacts that are needed now and drops the others.
    mutating func refreshContacts() {
        var needed: [String] = []
        if phase != .blank {
            for member in membership.members where member.id != me {
                let known = addresses(of: member.id)
                let isResponding = responding.contains {
                    $0.hello.node == member.id && isDirect($0.contact.address, to: $0.hello)
                }
                needed += isResponding ? Array(known.prefix(1)) : known
                if !isResponding, isBorrowed(member.address) { needed.append(member.address) }
            }
        }
        if phase == .joining { needed += joiningVia + hints.map(\.address) }
        if let address = joining.redirect { needed.append(address) }
        if let address = announcing.redirect { needed.append(address) }
        if let address = probe { needed.append(address) }
        needed += rememberedTargets
        contacts.removeAll { contact in !contact.isListed && !needed.contains(contact.address) }
        for address in needed where !contacts.contains(where: { $0.address == address }) {
            guard contacts.count < Bootstrap.contactLimit else { break }
            let isSelf = address != probe && isOwn(address)
            contacts.append(Contact(address: address, isListed: false, isSelf: isSelf))
        }
    }

    /// Learns this node's own addresses from the addresses that peers dialed to reach it.
    ///
    /// The node cannot always recognize an address as its own by dialing that address itself.
    mutating func learnOwnAddresses() {
        for visitor in inboundPeers {
            let address = visitor.hello.dialedAs
            guard !address.isEmpty, visitor.connection.rejectionReason(to: address) == nil else {
                continue
            }
            // A node without a cluster trusts the address only after failing to dial it, because
            // the peer may have resolved the name wrongly.
            let contact = contacts.first { $0.address == address }
            if phase == .blank, contact?.failure == nil { continue }
            if !isBorrowed(address) { isMe(address) }
        }
    }

    /// Returns whether the Raft log gives an address to a member other than `node`.
    private func isRecorded(_ address: String, forOtherThan node: NodeID) -> Bool {
        membership.members.contains { $0.address == address && $0.id != node }
    }

    /// Returns whether an address is another member's, so that it can lead here only by mistake.
    private func isBorrowed(_ address: String) -> Bool {
        phase == .member && isRecorded(address, forOtherThan: me) && address != advertise
            && !settings.ownAddresses.contains { $0.lowercased() == address.lowercased() }
    }

    /// Has the addresses of other members dialed again, if they have led to this process.
    ///
    /// That happens while names lag behind a change of addresses. Two masters that each kept the
    /// other's name as their own would never connect, and could not elect a leader.
    mutating func recheckOwnNames(_ now: Milliseconds) {
        guard now >= recheckAt else { return }
        recheckAt = now + settings.recheckInterval
        for address in ownNames where isBorrowed(address) {
            guard let position = contacts.firstIndex(where: { $0.address == address && $0.isSelf })
            else {
                // The last dial has not led here again.
                ownNames.removeAll { $0 == address }
                continue
            }
            contacts[position].isSelf = false
        }
    }

    /// Records that an address leads to this process.
    mutating func isMe(_ address: String) {
        guard !address.isEmpty else { return }
        // Ignore the claim if an open connection shows that another node is at this address.
        if contacts.contains(where: { $0.address == address && $0.hello != nil }) { return }
        for position in contacts.indices where contacts[position].address == address {
            contacts[position].isSelf = true
        }
        if !isOwn(address), ownNames.count < PeerList.limit { ownNames.append(address) }
    }

    /// Persists the address at which a Raft member was reached, if the Raft log has a different
    /// one.
    mutating func remember(_ node: NodeID, at address: String) {
        guard let member = membership[node], member.address != address else { return }
        let hint = AddressHint(node: node, address: address)
        guard !hints.contains(hint) else { return }
        let older = hints.filter { $0.node == node }
        if older.count >= 2, let first = older.first { hints.removeAll { $0 == first } }
        hints.append(hint)
        if hints.count > PeerList.limit { hints.removeFirst() }
        actions.append(.persistHints(hints))
    }
}
