import Model
package import WireMessages

/// An error in decoding a master snapshot or log entry.
package enum MasterCodingError: Error, Sendable, Hashable, CustomStringConvertible {
    case version(found: UInt8, expected: UInt8)
    case unknownCommand(UInt8)
    case truncated(at: Int, wanted: Int, length: Int)
    case trailing(at: Int, length: Int)
    case notText(at: Int)
    case malformed(WireError)
    case contradictory
    case invalid(field: String)
    case unknownEntry(type: UInt8, index: UInt64)

    package var description: String {
        switch self {
        case .version(let found, let expected):
            "master state of version \(found), expected \(expected): written by another release"
        case .unknownCommand(let tag):
            "master log entry of unknown kind \(tag): written by a newer release"
        case .truncated(let at, let wanted, let length):
            "master state is truncated: \(wanted) bytes expected at \(at), length is \(length)"
        case .trailing(let at, let length):
            "master state has trailing data: it ends at \(at), length is \(length)"
        case .notText(let at): "master state has a string at \(at) that is not UTF-8"
        case .malformed(let error): "master state is malformed: \(error)"
        case .contradictory:
            "master state is inconsistent: allocated ids or keys exceed the recorded maximum"
        case .invalid(let field): "master state has an invalid \(field): written by a newer release"
        case .unknownEntry(let type, let index):
            "master log entry \(index) has unknown type \(type): written by a newer release"
        }
    }
}

/// Maps the failures of a `ByteReader` to ``MasterCodingError``.
struct MasterFaults: ByteFaults {
    func truncated(at position: Int, wanted: Int, length: Int) -> MasterCodingError {
        .truncated(at: position, wanted: wanted, length: length)
    }

    func trailing(at position: Int, length: Int) -> MasterCodingError {
        .trailing(at: position, length: length)
    }

    func notText(at position: Int) -> MasterCodingError { .notText(at: position) }
}

/// Returns a decoded value, or throws if the stored `field` had none that this release knows.
func valid<Value>(_ field: String, _ value: Value?) throws(MasterCodingError) -> Value {
    guard let value else { throw .invalid(field: field) }
    return value
}

/// Returns the case of an enumeration for the number in a stored `field`.
func valid<Value: RawRepresentable<UInt8>>(
    _ field: String, number: UInt32
) throws(MasterCodingError) -> Value {
    try valid(field, UInt8(exactly: number).flatMap { Value(rawValue: $0) })
}

extension WireMessage {
    /// Decodes a message of `master_state.proto`.
    init(stored bytes: [UInt8]) throws(MasterCodingError) {
        do throws(WireError) {
            try self.init(serializedBytes: bytes)
        } catch {
            throw .malformed(error)
        }
    }
}
