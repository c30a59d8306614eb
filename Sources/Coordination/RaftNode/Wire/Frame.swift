import Bytes
import Platform

/// The preface that distinguishes a Raft connection from HTTP on the master's port.
public enum RaftPreface {
    /// The preface's bytes; the first cannot begin an HTTP method, and the last is the protocol
    /// version.
    public static let magic: [UInt8] = [0xD3] + Array("WEEDRF".utf8) + [1]
}

/// A framing error, after which the connection is unusable.
public enum FrameError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The connection does not begin with ``RaftPreface/magic``.
    case preface
    /// The peer sent an HTTP response.
    case webServer
    /// The payload exceeds the connection's limit.
    case tooLong(length: Int, limit: Int)
    /// The frame has an unsupported version.
    case version(UInt8)
    /// The frame has an unknown kind.
    case kind(UInt8)
    /// The checksum does not match.
    case checksum(stored: UInt32, computed: UInt32)

    /// The error message.
    public var description: String {
        switch self {
        case .preface: "invalid Raft protocol preface: not a compatible master"
        case .webServer:
            "it speaks only HTTP: a SeaweedFS master cannot be in a cluster with this one; stop it, "
                + "and start a master of this release on its directory"
        case .tooLong(let length, let limit):
            "a frame of \(length) bytes, expected at most \(limit)"
        case .version(let version):
            "a frame of version \(version), expected \(Frame.version): another release"
        case .kind(let kind): "a frame of unknown kind \(kind)"
        case .checksum(let stored, let computed):
            "a frame with checksum \(Hex.text(stored)), computed \(Hex.text(computed))"
        }
    }
}

/// Numbers as hexadecimal digits, for messages.
enum Hex {
    static func text(_ value: UInt32) -> String { String(value, radix: 16) }
}

/// The unit of the wire protocol between masters.
///
/// The layout is: payload length (4 bytes), CRC-32C of the rest (4), version (1), kind (1),
/// payload. Numbers are big-endian.
struct Frame: Sendable, Hashable {
    static let version: UInt8 = 1
    static let headerBytes = 10
    /// The maximum payload size, enough for a snapshot without its `pages`, which travel in
    /// separate frames.
    static let limit = 17 << 20
    /// The maximum payload size before the handshake, and for membership requests.
    static let handshakeLimit = 64 << 10

    /// The payload's type.
    enum Kind: UInt8, Sendable, CaseIterable {
        /// The `Hello` of a connection that carries Raft messages.
        case hello = 1
        /// The `Hello` of a short-lived connection; see ``OneShotRequest``.
        case probe = 2
        /// A `Message`.
        case message = 3
        case joinRequest = 4
        case joinResponse = 5
        case readdressRequest = 6
        case readdressResponse = 7
        case adminRequest = 8
        case adminResponse = 9
        /// A `Goodbye`, with the reason for closing the connection.
        case goodbye = 10
        /// A `SnapshotPart`.
        case snapshotPart = 11
    }

    var kind: Kind
    var payload: [UInt8]

    /// Returns the CRC-32C of `header` (the version and kind bytes) followed by `payload`.
    static func checksum(_ header: [UInt8], _ payload: [UInt8]) -> UInt32 {
        unsafe CRC32C.checksum(
            payload.span.bytes, continuing: CRC32C.checksum(header.span.bytes))
    }

    func write(to buffer: inout ByteBuffer) {
        let header: [UInt8] = [Frame.version, kind.rawValue]
        let checksum = Frame.checksum(header, payload)
        buffer.writeInteger(UInt32(payload.count))
        buffer.writeInteger(checksum)
        buffer.writeBytes(header)
        buffer.writeBytes(payload)
    }
}

/// Cuts a stream of bytes into frames.
struct FrameReader {
    private var pending = ByteBuffer()
    private var awaitsPreface: Bool
    /// The first four bytes of an HTTP response.
    private static let webResponse = "HTTP".utf8.reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
    /// The maximum payload size of the next frame.
    var limit = Frame.handshakeLimit

    init(awaitsPreface: Bool) { self.awaitsPreface = awaitsPreface }

    /// The number of buffered bytes not yet parsed.
    var pendingBytes: Int { pending.readableBytes }

    /// Copies received bytes, because the caller reuses its buffer.
    mutating func append(_ bytes: ByteBuffer) {
        pending.discardReadBytes()
        pending.writeImmutableBuffer(bytes)
    }

    /// The next frame, `nil` until it is complete.
    mutating func next() throws(FrameError) -> Frame? {
        if awaitsPreface, try !takePreface() { return nil }
        let start = pending.readerIndex
        guard let length = pending.getInteger(at: start, as: UInt32.self) else { return nil }
        guard length != FrameReader.webResponse else { throw .webServer }
        guard length <= limit else { throw .tooLong(length: Int(length), limit: limit) }
        guard let stored = pending.getInteger(at: start + 4, as: UInt32.self),
            let version = pending.getInteger(at: start + 8, as: UInt8.self),
            let kind = pending.getInteger(at: start + 9, as: UInt8.self)
        else { return nil }
        guard version == Frame.version else { throw .version(version) }
        guard let known = Frame.Kind(rawValue: kind) else { throw .kind(kind) }
        let whole = Frame.headerBytes + Int(length)
        guard pending.readableBytes >= whole else { return nil }
        let payload =
            pending.getBytes(at: start + Frame.headerBytes, length: Int(length)) ?? []
        let header: [UInt8] = [version, kind]
        let computed = Frame.checksum(header, payload)
        guard computed == stored else { throw .checksum(stored: stored, computed: computed) }
        pending.moveReaderIndex(forwardBy: whole)
        if pending.readableBytes == 0 { pending = ByteBuffer() }
        return Frame(kind: known, payload: payload)
    }

    private mutating func takePreface() throws(FrameError) -> Bool {
        let magic = RaftPreface.magic
        let count = min(magic.count, pending.readableBytes)
        let found = pending.getBytes(at: pending.readerIndex, length: count) ?? []
        guard found.elementsEqual(magic.prefix(count)) else { throw .preface }
        guard count == magic.count else { return false }
        pending.moveReaderIndex(forwardBy: count)
        awaitsPreface = false
        return true
    }
}
