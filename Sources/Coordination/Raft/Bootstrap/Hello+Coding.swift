import Model

extension Hello {
    /// The maximum encoded size that a receiver accepts.
    public static let maxBytes = 64 << 10

    /// The maximum length of an address, in bytes.
    static let addressLimit = 512

    private static let version: UInt8 = 1

    /// The wire encoding, with lists truncated to their limits.
    public var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(Hello.version)
        out.put(node)
        out.put(boot)
        out.put(phase.rawValue)
        out.put(identity != nil)
        if let identity { out.put(identity) }
        out.put(term)
        out.put(lastIndex)
        out.put(Membership(Hello.dialable(leader.map { [$0] } ?? [])))
        out.put(Membership(Hello.dialable(members)))
        out.put(address: advertise)
        out.put(addressVersion)
        out.put(address: dialedAs)
        out.put(UInt8(min(peers.count, PeerList.limit)))
        for peer in peers.prefix(PeerList.limit) { out.put(address: peer) }
        out.put(UInt8(min(met.count, PeerList.limit)))
        for node in met.prefix(PeerList.limit) { out.put(node) }
        out.put(genesis?.encoded ?? [])
        out.put(removedYouAt ?? 0)
        if let support {
            out.put(support.level)
            out.put(support.holdsUpgrade)
        }
        return out.bytes
    }

    /// Decodes the wire encoding.
    public init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a hello")
        guard bytes.count <= Hello.maxBytes else {
            throw input.invalid("its length", "\(bytes.count) bytes")
        }
        try input.version(Hello.version)
        let node: NodeID = try input.integer()
        let boot: UInt64 = try input.integer()
        let phase = try input.integer(UInt8.self)
        guard let phase = Phase(rawValue: phase) else { throw input.invalid("phase", "\(phase)") }
        let identity = try input.bool() ? try input.identity() : nil
        self.init(node: node, boot: boot, phase: phase, advertise: "")
        self.identity = identity
        term = try input.integer()
        lastIndex = try input.integer()
        leader = try input.membership().members.first
        members = try input.membership().members
        advertise = try input.address()
        addressVersion = try input.integer()
        dialedAs = try input.address()
        for _ in 0..<(try input.count(of: "peers", limit: PeerList.limit)) {
            peers.append(try input.address())
        }
        for _ in 0..<(try input.count(of: "nodes met", limit: PeerList.limit)) {
            met.append(try input.integer())
        }
        let genesis = try input.block()
        if !genesis.isEmpty { self.genesis = try Genesis(decoding: genesis) }
        let removed: LogIndex = try input.integer()
        removedYouAt = removed == 0 ? nil : removed
        // Whatever follows these fields belongs to a later release.
        if !input.isAtEnd {
            support = FormatSupport(level: try input.integer(), holdsUpgrade: try input.bool())
        }
        guard node != 0 else { throw input.invalid("node", "0") }
    }

    /// Returns up to `Membership.limit` members, omitting any whose address is too long.
    private static func dialable(_ members: [Member]) -> [Member] {
        Array(members.filter { $0.address.utf8.count <= addressLimit }.prefix(Membership.limit))
    }

    /// Returns whether this message must be sent because it differs from `last`, the one sent
    /// before.
    ///
    /// The term and the last index change constantly and are ignored.
    public func isNew(since last: Hello?) -> Bool {
        guard var last else { return true }
        last.term = term
        last.lastIndex = lastIndex
        return last != self
    }
}

extension RaftEncoder {
    /// Writes an address, or an empty string if the address is too long.
    mutating func put(address: String) {
        put(address.utf8.count <= Hello.addressLimit ? address : "")
    }
}

extension RaftDecoder {
    mutating func address() throws(RaftCodingError) -> String {
        let address = try text()
        guard address.utf8.count <= Hello.addressLimit else {
            throw invalid("an address", "\(address.utf8.count) bytes")
        }
        return address
    }

    /// Reads a one-byte count.
    mutating func count(of what: String, limit: Int) throws(RaftCodingError) -> Int {
        let count = Int(try integer(UInt8.self))
        guard count <= limit else { throw invalid("number of \(what)", "\(count)") }
        return count
    }
}
