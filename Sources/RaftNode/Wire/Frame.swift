import Bytes
import Platform

/// What a connection between masters begins with, in place of an HTTP request.
public enum RaftPreface {
    /// The first byte is that of no HTTP method; the last is the version of the protocol.
    public static let magic: [UInt8] = [0xD3] + Array("WEEDRF".utf8) + [1]
}

/// Why a connection's bytes are no frames; the connection is of no more use.
public enum FrameError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The connection does not begin with ``RaftPreface/magic``.
    case preface
    /// It answers as a web server does.
    case webServer
    /// More bytes than this connection may send at once.
    case tooLong(length: Int, limit: Int)
    /// Of another version.
    case version(UInt8)
    /// Of a kind this program does not know.
    case kind(UInt8)
    /// Its checksum is another.
    case checksum(stored: UInt32, computed: UInt32)

    /// What is wrong, what was expected.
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

/// One unit of what masters say to each other.
///
/// On the wire: length of the payload 4, CRC-32C of all that follows it 4, version 1, kind 1,
/// payload; numbers big-endian.
struct Frame: Sendable, Hashable {
    static let version: UInt8 = 1
    static let headerBytes = 10
    /// Payload, at most: a snapshot without its pages fits.
    static let limit = 17 << 20
    /// Payload, at most, of a connection that has not said who it is.
    static let greetingLimit = 64 << 10

    /// What the payload is.
    enum Kind: UInt8, Sendable, CaseIterable {
        /// A `Hello` of a connection that raft messages may use.
        case hello = 1
        /// A `Hello` of a connection made to ask one thing.
        case probe = 2
        /// A `Message`.
        case message = 3
        case joinRequest = 4
        case joinAnswer = 5
        case readdressRequest = 6
        case readdressAnswer = 7
        case adminRequest = 8
        case adminAnswer = 9
        /// Why the sender closes the connection.
        case goodbye = 10
        /// A `SnapshotPart`; the first release does not know it.
        case snapshotPart = 11
    }

    var kind: Kind
    var payload: [UInt8]

    /// The checksum of version and kind, and the payload.
    static func checksum(_ header: [UInt8], _ payload: [UInt8]) -> UInt32 {
        unsafe CRC32C.checksum(
            payload.span.bytes, continuing: CRC32C.checksum(header.span.bytes))
    }

    /// Appends the frame's bytes.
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
    /// What an answer over HTTP begins with.
    private static let webAnswer = "HTTP".utf8.reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
    /// Payload of the next frame, at most.
    var limit = Frame.greetingLimit

    /// A reader of a stream that begins with the preface, or does not.
    init(awaitsPreface: Bool) { self.awaitsPreface = awaitsPreface }

    /// Bytes not yet used.
    var pendingBytes: Int { pending.readableBytes }

    /// Takes bytes; copies them, as they lie in a buffer that others go on using.
    mutating func append(_ bytes: ByteBuffer) {
        pending.discardReadBytes()
        pending.writeImmutableBuffer(bytes)
    }

    /// The next frame, `nil` until it is complete.
    mutating func next() throws(FrameError) -> Frame? {
        if awaitsPreface, try !takePreface() { return nil }
        let start = pending.readerIndex
        guard let length = pending.getInteger(at: start, as: UInt32.self) else { return nil }
        guard length != FrameReader.webAnswer else { throw .webServer }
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
