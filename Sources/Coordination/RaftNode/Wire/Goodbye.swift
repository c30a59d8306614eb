import Raft

/// The last frame of a connection, which tells the peer why it is being closed.
///
/// The payload is the reason in UTF-8, optionally followed by a zero byte, the sender's node id and
/// its random per-process id `boot` (8 bytes each, big-endian).
struct Goodbye: Sendable, Hashable {
    /// The process that closes the connection.
    struct Sender: Sendable, Hashable {
        var node: NodeID
        var boot: UInt64
    }

    /// The length in bytes to which a reason is truncated.
    static let reasonLimit = 512

    var reason: String
    var sender: Sender?

    init(reason: String, sender: Sender? = nil) {
        self.reason = reason
        self.sender = sender
    }

    /// Decodes leniently and never fails, because the peer could be any program.
    init(decoding payload: [UInt8]) {
        let end = payload.firstIndex(of: 0) ?? payload.endIndex
        reason = String(decoding: payload[..<end].prefix(Goodbye.reasonLimit), as: UTF8.self)
        let rest = payload[end...].dropFirst()
        guard rest.count == 16 else { return }
        func number(_ bytes: some Sequence<UInt8>) -> UInt64 {
            bytes.reduce(0) { $0 << 8 | UInt64($1) }
        }
        sender = Sender(node: number(rest.prefix(8)), boot: number(rest.suffix(8)))
    }

    var encoded: [UInt8] {
        var bytes = Array(reason.utf8.filter { $0 != 0 }.prefix(Goodbye.reasonLimit))
        guard let sender else { return bytes }
        bytes.append(0)
        for number in [sender.node, sender.boot] {
            for shift in stride(from: 56, through: 0, by: -8) {
                bytes.append(UInt8(truncatingIfNeeded: number >> UInt64(shift)))
            }
        }
        return bytes
    }
}
