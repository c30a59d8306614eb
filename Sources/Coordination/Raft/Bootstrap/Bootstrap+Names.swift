import Model

/// A host name in `-peers`, with the results of its DNS lookups.
struct ListedName: Sendable, Hashable {
    /// `name:port`.
    let entry: String
    /// Whether a lookup has finished, successfully or not.
    var isLookedUp = false
    /// Whether a lookup has succeeded.
    var isResolved = false
    /// Whether the name may stand for several masters.
    ///
    /// This is set for good once a lookup returns more than one IPv4 address, or more than one IPv6
    /// address.
    var isGroup = false
    /// The resolved addresses, as `host:port`, that this node dials individually.
    ///
    /// The list stays empty while there is no sign that the name may stand for several masters.
    var addresses: [String] = []
    var dueAt: Milliseconds = 0
}

// An entry of `-peers` may stand for several masters: a name with one address for each, or a load
// balancer. A node that reaches itself through an entry is therefore not necessarily alone. It
// dials every address of a name, and samples a possible load balancer, which means opening new
// connections to see which master responds.
extension Bootstrap {
    /// The maximum number of addresses that this node dials for `-peers`, including resolved ones.
    ///
    /// The limit leaves room among the node's contacts for the addresses of Raft members.
    private static let listedLimit = 48
    /// The interval between samples of an entry that may be a load balancer.
    private static let sampleInterval: Milliseconds = 500
    /// The interval at which the sole member of a cluster samples its own advertised address.
    private static let ownSampleInterval: Milliseconds = 2000
    /// How long to keep reporting another master that responded at this node's address.
    private static let addressConflictRetention: Milliseconds = 30_000

    /// Returns the names to look up now; pass each result to ``resolved(_:to:now:)``.
    public mutating func takeDueLookups(now: Milliseconds) -> [String] {
        var due: [String] = []
        for position in names.indices where stopReason == nil && now >= names[position].dueAt {
            names[position].dueAt = .max
            due.append(names[position].entry)
        }
        return due
    }

    /// Records the IP addresses of a name in `-peers`; `hosts` is empty if the lookup failed.
    public mutating func resolved(_ entry: String, to hosts: [String], now: Milliseconds) {
        guard let position = names.firstIndex(where: { $0.entry == entry }),
            let port = HostPort(entry)?.port
        else { return }
        var name = names[position]
        name.dueAt = now + (phase == .member && status?.leader != nil ? 5000 : 1000)
        name.isLookedUp = true
        if !hosts.isEmpty {
            let ipv6 = hosts.count { $0.contains(":") }
            name.isResolved = true
            name.isGroup = name.isGroup || max(ipv6, hosts.count - ipv6) > 1
            if name.isGroup || !name.addresses.isEmpty || isUnsureAlone {
                name.addresses = hosts.map { HostPort(host: $0, port: port).description }
            }
        }
        let isChanged = name.addresses != names[position].addresses
        names[position] = name
        if isChanged { relist() }
        settle(now)
    }

    /// Returns the entries to sample with a new connection; pass each result to
    /// ``sampled(_:now:)``.
    ///
    /// A persistent connection through a load balancer stays with one master, which may be this
    /// node or another that has no cluster yet.
    public mutating func takeDueSamples(now: Milliseconds) -> [String] {
        guard stopReason == nil, now >= sampleAt else { return [] }
        sampleAt = now + Bootstrap.sampleInterval
        if phase == .blank || (phase == .member && membership.members.count == 1), isUnsureAlone {
            return settings.peers.addresses.filter { !isCertainlyMe($0) }
        }
        if mayShareOwnAddress {
            sampleAt = now + Bootstrap.ownSampleInterval
            // Sample twice: with round robin, masters that sample in lockstep could each keep
            // reaching themselves.
            return [advertise, advertise]
        }
        guard phase == .blank, !isListed else { return [] }
        return settings.peers.addresses.filter { contact(at: $0)?.hello != nil }
    }

    /// Handles the ``Hello`` received from an entry of ``takeDueSamples(now:)``.
    public mutating func sampled(_ hello: Hello, now: Milliseconds) {
        if mayShareOwnAddress, hello.advertise == advertise {
            if hello.node != me { recordAddressConflict(hello.node, now: now) }
            return
        }
        guard stopReason == nil, hello.phase == .member, hello.node != me,
            HostPort(hello.advertise) != nil, !discovered.contains(hello.advertise)
        else { return }
        discovered = (discovered + [hello.advertise]).suffix(Membership.limit)
        relist()
        settle(now)
    }

    /// Records that a node rejected the connection to an entry of ``takeDueSamples(now:)``.
    public mutating func sampleRejected(by node: NodeID, at entry: String, now: Milliseconds) {
        guard mayShareOwnAddress, entry == advertise else { return }
        guard node == me else { return recordAddressConflict(node, now: now) }
        // This node rejected its own connection, which arrived through address translation.
        unknownPeer = nil
        settle(now)
    }

    private mutating func recordAddressConflict(_ node: NodeID, now: Milliseconds) {
        addressConflict = (node, now + Bootstrap.addressConflictRetention)
        settle(now)
    }

    /// Whether this node's advertised address may be a load balancer that also leads to other
    /// masters.
    ///
    /// This is suspected when the node is the only member of its cluster, and advertises an entry
    /// of `-peers` that does not name this machine.
    private var mayShareOwnAddress: Bool {
        guard phase == .member, membership.members.count == 1,
            settings.peers.addresses.contains(advertise),
            let host = HostPort(advertise.lowercased())?.host
        else { return false }
        return !HostPort.isLoopback(host) && !isMachineHost(host)
    }

    private func isMachineHost(_ host: String) -> Bool {
        settings.machineHosts.contains { host == $0 || host.hasPrefix($0 + ".") }
    }

    /// Marks the contacts that `-peers` leads to as ``Contact/isListed``, and creates those that
    /// are missing.
    ///
    /// They are the entries themselves, their resolved addresses, and the masters found by
    /// sampling.
    private mutating func relist() {
        var listed: [String] = []
        for address in settings.peers.addresses + discovered + names.flatMap(\.addresses)
        where !listed.contains(address) && listed.count < Bootstrap.listedLimit {
            listed.append(address)
        }
        for position in contacts.indices {
            contacts[position].isListed = listed.contains(contacts[position].address)
        }
        for address in listed where contact(at: address) == nil {
            let isSelf = address != probe && (isOwn(address) || address == advertise)
            contacts.append(Contact(address: address, isListed: true, isSelf: isSelf))
        }
    }

    func contact(at address: String) -> Contact? { contacts.first { $0.address == address } }

    /// Returns whether an entry names this process or its machine, and so cannot lead to other
    /// masters.
    func isCertainlyMe(_ entry: String) -> Bool {
        let own = settings.advertise.address
        if (settings.ownAddresses + [own]).contains(where: { $0.lowercased() == entry.lowercased() }
        ) {
            return true
        }
        guard let place = HostPort(entry.lowercased()), place.port == HostPort(own)?.port else {
            return false
        }
        return isMachineHost(place.host)
    }

    /// Whether this node seems to be the only master in `-peers`, but cannot be sure.
    ///
    /// Every entry has led back to this process so far, but at least one entry could also lead to
    /// other masters.
    var isUnsureAlone: Bool {
        let entries = settings.peers.addresses
        return entries.allSatisfy { contact(at: $0)?.isSelf == true }
            && !entries.allSatisfy(isCertainlyMe)
    }

    /// Returns whether an address may lead to more than one master.
    func mayBeShared(_ address: String) -> Bool {
        names.contains { $0.entry == address && $0.isGroup }
            || (settings.peers.addresses.contains(address) && isUnsureAlone)
    }

    /// The names that stand for a still unknown number of masters.
    var unresolvedNames: [String] {
        names.filter { name in
            !name.isResolved && !(name.isLookedUp && contact(at: name.entry)?.isSelf == true)
        }.map(\.entry)
    }

    /// The addresses in `-peers` that have yet to respond before a cluster can be created.
    var missingPeers: [Contact] {
        contacts.filter { $0.isListed && !$0.isSelf && $0.hello == nil && !isOptional($0) }
    }

    /// Returns whether a cluster may be created although the address `silent` has not responded.
    ///
    /// That is allowed if the address seems to be only an extra DNS address of a master in
    /// `-peers`.
    private func isOptional(_ silent: Contact) -> Bool {
        let entries = settings.peers.addresses
        guard !entries.contains(silent.address), !discovered.contains(silent.address) else {
            return false
        }
        return names.filter { $0.addresses.contains(silent.address) }.allSatisfy { name in
            // A master advertises this name as its own, so all addresses of the name belong to that
            // one master.
            let isHostName =
                name.entry == advertise || contact(at: name.entry)?.hello?.advertise == name.entry
            if entries.count > 1, isHostName { return true }
            // With three or more entries, each entry must still respond at some address, so a
            // failed extra address can be ignored.
            if entries.count > 2, silent.failure == .refused { return true }
            if entries.count > 2, silent.failure != nil, masters(at: name).count == 1 {
                return true
            }
            // `/etc/hosts` may also map this machine's name to 127.0.1.1.
            if isCertainlyMe(name.entry), silent.failure == .refused,
                HostPort.isOnlyHere(silent.address), !name.addresses.allSatisfy(HostPort.isOnlyHere)
            {
                return true
            }
            let other = name.addresses.filter { $0.hasPrefix("[") != silent.address.hasPrefix("[") }
            return 2 * other.count >= name.addresses.count
                && other.allSatisfy { contact(at: $0).map { $0.isSelf || $0.hello != nil } == true }
        }
    }

    /// The masters that respond at a name or its addresses, including this one.
    private func masters(at name: ListedName) -> Set<NodeID> {
        let found = ([name.entry] + name.addresses).compactMap { contact(at: $0) }
        return Set(found.compactMap { $0.isSelf ? me : $0.hello?.node })
    }

    /// A name with several addresses that more than one master advertises as its own.
    var nameAdvertisedTwice: String? {
        names.first { name in
            let owners = respondingListed.filter { $0.hello.advertise == name.entry }.map(
                \.hello.node)
            return name.isGroup && Set(owners).count + (advertise == name.entry ? 1 : 0) > 1
        }?.entry
    }
}
