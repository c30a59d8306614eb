internal import Bytes
internal import CNGHTTP2

/// One call on a connection, seen from the loop: finds messages in what comes, and keeps what goes.
class HTTP2Stream {
    /// Its number on the connection.
    let id: Int32
    /// The connection; `nil` once the stream is over.
    private(set) var session: HTTP2Session?
    /// Whether the other side made the call.
    let isResponse: Bool

    /// The method, as it stands in `:path`.
    var path = ""
    /// Bytes of the head that have come.
    var headBytes = 0
    /// The other side sends no more.
    private(set) var hasInputEnded = false
    /// Bytes of the largest message that is taken.
    var messageLimit = Int.max
    private(set) var incoming = IncomingMessage()

    /// Messages that have not left.
    var outgoing = OutgoingMessages()
    /// Whether nothing follows what waits in ``outgoing``.
    private(set) var isFinished = false
    /// What is sent last.
    private(set) var trailers: HeaderList?

    init(id: Int32, session: HTTP2Session, isResponse: Bool) {
        self.id = id
        self.session = session
        self.isResponse = isResponse
    }

    // MARK: For those who build on it

    /// A field of the head or of trailers.
    func field(_ name: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>) {}
    /// All fields of the head or of the trailers have come.
    func headEnded(isLast: Bool) {}
    /// A whole message.
    func received(_ message: [UInt8]) {}
    /// A part of a message has come, or something that must not be.
    func receivedPart() {}
    /// The bytes are no messages, or one is too long.
    func refuse(_ error: RPCError) {}
    /// The other side sends no more.
    func inputEnded() {}
    /// Bytes have left.
    func sent(_ count: Int) {}
    /// The stream is over, for a reason of the other side if it is not `NO_ERROR`: the last call.
    func closed(_ code: nghttp2_error_code) {}

    // MARK: What comes

    final func receive(_ bytes: UnsafeBufferPointer<UInt8>) {
        var rest = unsafe bytes[...]
        do throws(RPCError) {
            while unsafe !rest.isEmpty {
                guard
                    let message = try unsafe incoming.take(
                        &rest, limit: messageLimit, to: path)
                else {
                    break
                }
                received(message)
            }
            if incoming.hasBegun { receivedPart() }
        } catch {
            refuse(error)
        }
        consumed(bytes.count)
    }

    /// Bytes were taken: unless a service is slow, more may come.
    func consumed(_ count: Int) { session?.consume(count, of: self) }

    final func endInput() {
        guard !hasInputEnded else { return }
        hasInputEnded = true
        inputEnded()
    }

    // MARK: What goes

    /// Sends a message; its first five bytes are for its length.
    final func send(_ message: [UInt8]) {
        guard session != nil, !isFinished else { return }
        outgoing.append(message)
    }

    /// Ends our side behind what waits.
    final func finish(_ trailers: HeaderList? = nil) {
        guard !isFinished else { return }
        isFinished = true
        self.trailers = trailers
    }

    final func end(_ code: nghttp2_error_code) {
        closed(code)
        session = nil
        outgoing = OutgoingMessages()
    }
}

/// A message of which a part has come.
struct IncomingMessage {
    /// Bytes that are reserved when a length is announced: memory follows what comes, not what is promised.
    private static let firstBytes = 64 << 10

    /// Bytes of the prefix that have come.
    private var prefix = 0
    private(set) var length = 0
    private var bytes: [UInt8] = []

    /// Whether a part of a message has come.
    var hasBegun: Bool { prefix > 0 }
    /// Bytes that have come.
    var count: Int { bytes.count }

    /// Takes the bytes up to a message's end; `nil` when more are needed.
    mutating func take(
        _ rest: inout Slice<UnsafeBufferPointer<UInt8>>, limit: Int, to path: String
    ) throws(RPCError) -> [UInt8]? {
        while prefix < Framing.prefixBytes {
            guard let byte = unsafe rest.popFirst() else { return nil }
            if prefix == 0 {
                guard byte == 0 else {
                    throw RPCError(
                        code: .unimplemented,
                        message: "compressed messages are not supported")
                }
            } else {
                length = length << 8 | Int(byte)
            }
            prefix += 1
            guard prefix == Framing.prefixBytes else { continue }
            guard length <= limit else {
                throw RPCError(
                    code: .resourceExhausted,
                    message:
                        "a message of \(length) bytes to \(path.prefix(RPCSettings.pathBytes)) "
                        + "exceeds the limit of \(limit) bytes: send a smaller message")
            }
            bytes.reserveCapacity(min(length, IncomingMessage.firstBytes))
        }
        let part = unsafe rest.prefix(length - bytes.count)
        unsafe bytes.append(contentsOf: UnsafeBufferPointer(rebasing: part))
        unsafe rest = rest.dropFirst(part.count)
        guard bytes.count == length else { return nil }
        defer { self = IncomingMessage() }
        return bytes
    }
}

/// Messages that wait to be sent, one behind the other.
struct OutgoingMessages {
    private var messages: [[UInt8]] = []
    private var first = 0
    /// Bytes of the first message that have left.
    private var offset = 0
    /// Bytes that have not left.
    private(set) var count = 0

    /// Adds a message, and writes its length into its first five bytes.
    mutating func append(_ message: consuming [UInt8]) {
        let length = UInt32(message.count - Framing.prefixBytes)
        for index in 0..<4 {
            message[1 + index] = UInt8(truncatingIfNeeded: length >> (24 - 8 * index))
        }
        add(message)
    }

    /// Adds bytes as they are.
    mutating func add(_ bytes: [UInt8]) {
        guard !bytes.isEmpty else { return }
        count += bytes.count
        messages.append(bytes)
    }

    /// Moves `wanted` bytes, which must be there, to the end of `buffer`.
    mutating func take(_ wanted: Int, into buffer: inout ByteBuffer) {
        var left = wanted
        count -= wanted
        while left > 0 {
            let part = min(left, messages[first].count - offset)
            buffer.writeBytes(messages[first][offset..<offset + part])
            left -= part
            offset += part
            guard offset == messages[first].count else { return }
            messages[first] = []
            (first, offset) = (first + 1, 0)
            // one that always has something to send must not keep what has left
            guard first == messages.count || first == 64 else { continue }
            messages.removeFirst(first)
            first = 0
        }
    }
}
