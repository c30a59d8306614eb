import Model

/// One address that is dialed, and who answers there.
struct Contact: Sendable, Hashable {
    let address: String
    /// In `-peers`, or behind one of its entries.
    var isListed: Bool
    /// This process itself answers there.
    var isSelf: Bool
    /// What was said on the connection there is now; `nil` when there is none.
    var hello: Hello?
    /// When that connection began to talk.
    var heardAt: Milliseconds = 0
    /// Whether that connection stays on this machine.
    var isLocal = false
    /// Why there is no connection; `nil` before the first attempt ended.
    var failure: String?
    var rejection: Rejection?
}

/// A master keeps closing this node's connections because it does not know this machine.
struct Rejection: Sendable, Hashable {
    /// It is reported after this time, and forgotten this long after the last attempt.
    ///
    /// A master that has just started rejects its peers until it has looked up their names.
    static let delay: Milliseconds = 5000

    var node: NodeID
    var firstAt: Milliseconds
    var lastAt: Milliseconds
}

/// Somebody who dialed this node.
struct Visitor: Sendable, Hashable {
    var hello: Hello
    var connection: ConnectionEnds
    /// When this process of it first called.
    var since: Milliseconds

    /// Visitors that are remembered; the oldest goes first.
    static let limit = 32
}

/// A request that is sent to whoever leads until it is granted.
struct Asking: Sendable, Hashable {
    /// The address asked, while its answer is outstanding.
    var asked: String?
    var askedAt: Milliseconds = 0
    /// Not before this.
    var nextAt: Milliseconds = 0
    /// Where a redirect pointed.
    var redirect: String?
    var hops = 0
    /// Counts fresh starts, so that another member is asked after a failure.
    var turn = 0
    /// Why it is not granted so far.
    var obstacle: String?

    /// Whether a request may be sent now.
    mutating func isDue(_ now: Milliseconds, timeout: Milliseconds) -> Bool {
        if asked != nil {
            guard now >= askedAt + timeout else { return false }
            fail("no response from \(asked ?? "")", at: now)
        }
        return now >= nextAt
    }

    /// A request leaves.
    mutating func sent(to address: String, at now: Milliseconds) {
        asked = address
        askedAt = now
    }

    /// The address asked is no help: begin with another member.
    mutating func fail(_ reason: String, at now: Milliseconds, pause: Milliseconds = 0) {
        asked = nil
        redirect = nil
        hops = 0
        turn += 1
        obstacle = reason
        nextAt = now + pause
    }
}

extension Bootstrap {
    /// Addresses that are dialed at a time, at most.
    static let contactLimit = 64

    /// Contacts that answer now and are not this node.
    var answering: [(contact: Contact, hello: Hello)] {
        contacts.compactMap { contact in
            contact.isSelf ? nil : contact.hello.map { (contact, $0) }
        }
    }

    /// The same, those in `-peers` alone.
    var answeringListed: [(contact: Contact, hello: Hello)] {
        answering.filter(\.contact.isListed)
    }

    /// Everything that was said to this node on connections that are open.
    var hellos: [Hello] { answering.map(\.hello) + visitors.map(\.hello) }

    /// Whether an address is known to be this process.
    func isOwn(_ address: String) -> Bool {
        if ownNames.contains(address) { return true }
        return settings.ownAddresses.contains { $0.lowercased() == address.lowercased() }
    }

    /// Whether a new connection to an address leads to the same master again.
    ///
    /// Any address but its own, or this machine's with its port, may be a load balancer's or a group's.
    func isDirect(_ address: String, to hello: Hello) -> Bool {
        if address == hello.advertise || address == membership[hello.node]?.address { return true }
        guard let place = HostPort(address) else { return false }
        return ["localhost", "127.0.0.1", "::1"].contains(place.host)
            && place.port == HostPort(hello.advertise)?.port
    }

    /// Where a node may be reached, best first: where it answers, where it says it is, where the
    /// log says it is, where others say it is, where it was once.
    public func addresses(of node: NodeID) -> [String] {
        var found: [String] = []
        func add(_ address: String) {
            guard !address.isEmpty, !found.contains(address), found.count < 8 else { return }
            if node == me || !isOwn(address) { found.append(address) }
        }
        if node == me { add(advertise) }
        let answers = answering.filter { $0.hello.node == node }
        for (contact, hello) in answers where isDirect(contact.address, to: hello) {
            add(contact.address)
        }
        for (contact, _) in answers { add(contact.address) }
        let recorded = membership[node]
        for visitor in visitors where visitor.hello.node == node {
            let isOlder = visitor.hello.addressVersion < (recorded?.addressVersion ?? 0)
            if !isOlder, visitor.connection.objection(to: visitor.hello.advertise) == nil {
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

    /// The address of a node that others are told, which is not always the one that is dialed here: its own
    /// word, else what the log says, so that all masters name it alike.
    ///
    /// Only a master on another machine replaces a loopback address by the one where the node answers.
    public func told(_ node: NodeID) -> String? {
        if node == me { return advertise }
        let recorded = membership[node]
        let announced = hellos.filter { hello in
            hello.node == node && recorded.map { hello.addressVersion > $0.addressVersion } ?? true
        }.max { $0.addressVersion < $1.addressVersion }
        var known = [announced?.advertise ?? "", recorded?.address ?? ""]
        known = known.filter { !$0.isEmpty } + addresses(of: node)
        let isHere =
            answering.contains { $0.hello.node == node && $0.contact.isLocal }
            || visitors.contains { $0.hello.node == node && $0.connection.isLocal }
        if isHere { return known.first }
        return known.first { !HostPort.isOnlyHere($0) } ?? known.first
    }

    /// Addresses the driver keeps connections to, dialing again after a pause when one fails.
    public var dialTargets: [String] {
        isEnded ? [] : contacts.filter { !$0.isSelf }.map(\.address)
    }

    /// The longest pause between two attempts to dial one address, at present.
    public var redialLimit: Milliseconds {
        phase != .member || status?.leader == nil ? 250 : 1000
    }

    /// Brings ``contacts`` in line with what is needed now.
    mutating func refreshContacts() {
        var needed: [String] = []
        if phase != .blank {
            for member in membership.members where member.id != me {
                let known = addresses(of: member.id)
                let isAnswering = answering.contains {
                    $0.hello.node == member.id && isDirect($0.contact.address, to: $0.hello)
                }
                needed += isAnswering ? Array(known.prefix(1)) : known
            }
        }
        if phase == .joining { needed += joiningVia + hints.map(\.address) }
        if let address = joining.redirect { needed.append(address) }
        if let address = announcing.redirect { needed.append(address) }
        if let address = probe { needed.append(address) }
        contacts.removeAll { contact in !contact.isListed && !needed.contains(contact.address) }
        for address in needed where !contacts.contains(where: { $0.address == address }) {
            guard contacts.count < Bootstrap.contactLimit else { break }
            let isSelf = address != probe && isOwn(address)
            contacts.append(Contact(address: address, isListed: false, isSelf: isSelf))
        }
    }

    /// Others reached this node at addresses where it could not reach itself.
    mutating func recogniseMyself() {
        for visitor in visitors {
            let address = visitor.hello.dialedAs
            guard !address.isEmpty, visitor.connection.objection(to: address) == nil else {
                continue
            }
            // a new cluster takes its own attempt to dial as well: others may look up names wrongly
            let contact = contacts.first { $0.address == address }
            if phase == .blank, contact?.failure == nil { continue }
            isMe(address)
        }
    }

    /// An address turned out to be this process.
    mutating func isMe(_ address: String) {
        guard !address.isEmpty else { return }
        // who answers there now counts more than what another calls this node
        if contacts.contains(where: { $0.address == address && $0.hello != nil }) { return }
        for position in contacts.indices where contacts[position].address == address {
            contacts[position].isSelf = true
        }
        if !isOwn(address), ownNames.count < PeerList.limit { ownNames.append(address) }
    }

    /// Remembers where a member was reached, if the log says otherwise.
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
