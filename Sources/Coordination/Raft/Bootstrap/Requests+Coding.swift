import Model

/// The version of the wire encoding, which is the first byte of every message in this file.
private let version: UInt8 = 1

extension JoinRequest {
    /// The wire encoding.
    public var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(version)
        out.put(node)
        out.put(boot)
        out.put(address: address)
        out.put(addressVersion)
        out.put(identity)
        return out.bytes
    }

    /// Decodes the wire encoding.
    public init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a join request")
        try input.version(version)
        self.init(
            node: try input.integer(), boot: try input.integer(), address: try input.address(),
            addressVersion: try input.integer(), identity: try input.identity())
        try input.end()
    }
}

extension ReaddressRequest {
    /// The wire encoding.
    public var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(Raft.version)
        out.put(node)
        out.put(boot)
        out.put(address: address)
        out.put(version)
        out.put(identity)
        return out.bytes
    }

    /// Decodes the wire encoding.
    public init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a readdress request")
        try input.version(Raft.version)
        self.init(
            node: try input.integer(), boot: try input.integer(), address: try input.address(),
            version: try input.integer(), identity: try input.identity())
        try input.end()
    }
}

extension JoinResponse {
    /// The wire encoding.
    public var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(version)
        switch self {
        case .accepted:
            out.put(1 as UInt8)
        case .redirect(let leader, let address):
            out.put(2 as UInt8)
            out.put(leader)
            out.put(address: address)
        case .retry(let reason):
            out.put(3 as UInt8)
            out.put(reason: reason)
        case .refused(let reason):
            out.put(4 as UInt8)
            out.put(reason: reason)
        case .duplicate(let address):
            out.put(5 as UInt8)
            out.put(address: address)
        }
        return out.bytes
    }

    /// Decodes the wire encoding.
    public init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a join response")
        try input.version(version)
        let kind = try input.integer(UInt8.self)
        switch kind {
        case 1: self = .accepted
        case 2: self = .redirect(leader: try input.integer(), address: try input.address())
        case 3: self = .retry(reason: try input.text())
        case 4: self = .refused(reason: try input.text())
        case 5: self = .duplicate(address: try input.address())
        default: throw input.invalid("kind", "\(kind)")
        }
        try input.end()
    }
}

extension AdminRequest {
    /// The wire encoding.
    public var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(version)
        switch self {
        case .add(let address):
            out.put(1 as UInt8)
            out.put(address: address)
        case .remove(let node):
            out.put(2 as UInt8)
            out.put(node)
        case .transfer(let node):
            out.put(3 as UInt8)
            out.put(node ?? 0)
        case .list:
            out.put(4 as UInt8)
        }
        return out.bytes
    }

    /// Decodes the wire encoding.
    public init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a membership request")
        try input.version(version)
        let kind = try input.integer(UInt8.self)
        switch kind {
        case 1: self = .add(address: try input.address())
        case 2: self = .remove(try input.integer())
        case 3:
            let node: NodeID = try input.integer()
            self = .transfer(node == 0 ? nil : node)
        case 4: self = .list
        default: throw input.invalid("kind", "\(kind)")
        }
        try input.end()
    }
}

extension AdminResponse {
    /// The wire encoding.
    public var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(version)
        switch self {
        case .ok:
            out.put(1 as UInt8)
        case .redirect(let leader, let address):
            out.put(2 as UInt8)
            out.put(leader)
            out.put(address: address)
        case .refused(let reason):
            out.put(3 as UInt8)
            out.put(reason: reason)
        case .members(let members):
            out.put(4 as UInt8)
            out.put(Membership(members.map(\.member)))
            out.put(UInt8(min(members.count, Membership.limit)))
            for member in members.prefix(Membership.limit) { out.put(member) }
        }
        return out.bytes
    }

    /// Decodes the wire encoding.
    public init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a membership response")
        try input.version(version)
        let kind = try input.integer(UInt8.self)
        switch kind {
        case 1: self = .ok
        case 2: self = .redirect(leader: try input.integer(), address: try input.address())
        case 3: self = .refused(reason: try input.text())
        case 4:
            let members = try input.membership().members
            let count = try input.count(of: "members", limit: Membership.limit)
            guard count == members.count else { throw input.invalid("count", "\(count)") }
            var list: [AdminMember] = []
            for member in members { list.append(try input.adminMember(member)) }
            self = .members(list)
        default: throw input.invalid("kind", "\(kind)")
        }
        try input.end()
    }
}

extension RaftEncoder {
    /// The maximum length of a reason, in bytes.
    static let reasonLimit = 4096

    /// Writes a reason, truncated at a character boundary if it is too long.
    fileprivate mutating func put(reason: String) {
        var reason = reason
        while reason.utf8.count > RaftEncoder.reasonLimit { reason.removeLast() }
        put(reason)
    }

    /// Writes what the leader knows about a member; each optional is a flag followed by a value.
    fileprivate mutating func put(_ member: AdminMember) {
        put(member.isLeader)
        put(member.match != nil)
        put(member.match ?? 0)
        put(member.silentFor != nil)
        put(member.silentFor ?? 0)
    }
}

extension RaftDecoder {
    /// Reads what the leader knows about a member, as `RaftEncoder.put(_:)` has written it.
    fileprivate mutating func adminMember(
        _ member: Member
    ) throws(RaftCodingError) -> AdminMember {
        let isLeader = try bool()
        let hasMatch = try bool()
        let match: LogIndex = try integer()
        let isHeard = try bool()
        let silentFor: Milliseconds = try integer()
        return AdminMember(
            member: member, isLeader: isLeader, match: hasMatch ? match : nil,
            silentFor: isHeard ? silentFor : nil)
    }
}
