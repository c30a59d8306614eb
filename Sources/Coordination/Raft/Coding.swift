public import Model

/// An error in decoding a Raft message or a value stored in the Raft log.
public enum RaftCodingError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The input ends too early.
    case truncated(what: String, at: Int, length: Int)
    /// The input has extra bytes after the decoded value.
    case trailing(what: String, at: Int, length: Int)
    /// The encoding has an unsupported version.
    case version(what: String, found: UInt8, expected: UInt8)
    /// A field has an invalid value.
    case invalid(what: String, field: String, value: String)

    /// The error message.
    public var description: String {
        switch self {
        case .truncated(let what, let at, let length):
            "\(what) is truncated: more data expected at byte \(at), length is \(length)"
        case .trailing(let what, let at, let length):
            "\(what) has trailing data: it ends at byte \(at), length is \(length)"
        case .version(let what, let found, let expected):
            "\(what) has version \(found), expected \(expected): written by another release"
        case .invalid(let what, let field, let value):
            "\(what): \(field) cannot be \(value)"
        }
    }
}

/// The encoder for Raft messages and for values stored in the Raft log.
public typealias RaftEncoder = ByteWriter

extension ByteWriter {
    /// Writes one byte, 1 for true.
    public mutating func put(_ value: Bool) { put(value ? 1 as UInt8 : 0) }

    /// Writes bytes with a 32-bit length.
    public mutating func put(_ value: [UInt8]) {
        put(UInt32(value.count))
        put(raw: value)
    }
}

/// Creates the errors of a ``RaftDecoder``; each error names the value being decoded.
public struct RaftFaults: ByteFaults {
    /// The name of the value being decoded, such as "a membership".
    let what: String

    /// Returns the error for input that ends too early.
    public func truncated(at position: Int, wanted: Int, length: Int) -> RaftCodingError {
        .truncated(what: what, at: position, length: length)
    }

    /// Returns the error for extra bytes after the decoded value.
    public func trailing(at position: Int, length: Int) -> RaftCodingError {
        .trailing(what: what, at: position, length: length)
    }

    /// Returns the error for a string that is not valid UTF-8.
    public func notText(at position: Int) -> RaftCodingError {
        .invalid(what: what, field: "a string", value: "bytes that are not UTF-8")
    }
}

/// The decoder for the output of ``RaftEncoder``.
public typealias RaftDecoder = ByteReader<RaftFaults>

extension RaftDecoder {
    /// Creates a decoder; `what` names the decoded value in errors.
    public init(_ bytes: [UInt8], of what: String) {
        self.init(bytes, faults: RaftFaults(what: what))
    }

    /// Reads a Boolean, which must be 0 or 1.
    public mutating func bool() throws(RaftCodingError) -> Bool {
        let value = try integer(UInt8.self)
        guard value < 2 else { throw invalid("a boolean", "\(value)") }
        return value == 1
    }

    /// Reads bytes with a 32-bit length.
    public mutating func block() throws(RaftCodingError) -> [UInt8] {
        Array(try take(Int(try integer(UInt32.self))))
    }

    /// Reads a version byte, and throws unless it is `expected`.
    public mutating func version(_ expected: UInt8) throws(RaftCodingError) {
        let found = try integer(UInt8.self)
        guard found == expected else {
            throw .version(what: faults.what, found: found, expected: expected)
        }
    }

    /// Returns the error for a field with an invalid value.
    public func invalid(_ field: String, _ value: String) -> RaftCodingError {
        .invalid(what: faults.what, field: field, value: value)
    }
}

extension RaftEncoder {
    /// Writes the number of Raft members, followed by the members.
    public mutating func put(_ membership: Membership) {
        put(UInt8(membership.members.count))
        for member in membership.members {
            put(member.id)
            put(member.role.rawValue)
            put(member.addressVersion)
            put(member.address)
        }
    }

    /// Writes a cluster's identity.
    public mutating func put(_ identity: ClusterIdentity) {
        put(identity.cluster.high)
        put(identity.cluster.low)
        put(identity.recoveryNumber)
    }
}

extension RaftDecoder {
    /// Reads the Raft members, and throws unless their ids are in ascending order.
    public mutating func membership() throws(RaftCodingError) -> Membership {
        let count = Int(try integer(UInt8.self))
        guard count <= Membership.limit else { throw invalid("number of members", "\(count)") }
        var members: [Member] = []
        for _ in 0..<count {
            let id: NodeID = try integer()
            let role = try integer(UInt8.self)
            let addressVersion: UInt64 = try integer()
            let address = try text()
            guard let role = Member.Role(rawValue: role) else { throw invalid("role", "\(role)") }
            if let last = members.last, last.id >= id {
                throw invalid("a member's id", "\(id) after \(last.id)")
            }
            members.append(
                Member(id: id, role: role, address: address, addressVersion: addressVersion))
        }
        return Membership(members)
    }

    /// Reads a cluster's identity.
    public mutating func identity() throws(RaftCodingError) -> ClusterIdentity {
        let cluster = ClusterID(high: try integer(), low: try integer())
        return ClusterIdentity(cluster: cluster, recoveryNumber: try integer())
    }
}

extension Membership {
    /// Version of the encoding, its first byte.
    private static let version: UInt8 = 1

    /// The payload of an ``EntryType/membership`` entry.
    public var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(Membership.version)
        out.put(self)
        return out.bytes
    }

    /// Decodes the payload of a membership entry.
    public init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a membership")
        try input.version(Membership.version)
        self = try input.membership()
        try input.end()
    }
}

extension Genesis {
    /// Version of the encoding, its first byte.
    private static let version: UInt8 = 1

    /// The payload of a cluster's first log entry, of type ``EntryType/genesis``.
    public var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(Genesis.version)
        out.put(identity)
        out.put(membership)
        return out.bytes
    }

    /// Decodes the payload of a genesis entry.
    public init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a genesis")
        try input.version(Genesis.version)
        let identity = try input.identity()
        let membership = try input.membership()
        try input.end()
        self.init(identity: identity, membership: membership)
    }
}
