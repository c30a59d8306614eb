import CNGHTTP2
import WireMessages

/// The HTTP/2 stream of one gRPC call: splits input into messages, and queues output.
///
/// Confined to the session's event loop.
class HTTP2Stream {
    let id: Int32
    /// The connection; `nil` once the stream is over.
    private(set) var session: HTTP2Session?
    /// Whether the output is a response, that is, this is the server side of the call.
    let isResponse: Bool

    /// The method's `:path`.
    var path = ""
    /// The size of the headers received so far.
    var headBytes = 0
    /// Whether the peer has finished sending.
    private(set) var hasInputEnded = false
    /// The maximum size of a received message.
    var messageLimit = Int.max
    private(set) var incoming = IncomingMessage()
    private var isDiscardingInput = false

    var outgoing = OutgoingMessages()
    /// Whether the local side ends once ``outgoing`` is drained.
    private(set) var isFinished = false
    private(set) var trailers: HeaderList?

    init(id: Int32, session: HTTP2Session, isResponse: Bool) {
        self.id = id
        self.session = session
        self.isResponse = isResponse
    }

    // MARK: Subclass hooks

    /// Called for each header or trailer field.
    func field(_ name: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>) {}
    /// Called at the end of the headers or trailers.
    func headEnded(isLast: Bool) {}
    /// Called for each complete message.
    func received(_ message: [UInt8]) {}
    /// Called when the input so far ends within a message.
    func receivedPart() {}
    /// Fails the call, for example because a message is malformed or too large.
    func refuse(_ error: RPCError) {}
    /// Called when the peer has finished sending.
    func inputEnded() {}
    /// Called when `count` bytes of ``outgoing`` have been written to frames.
    func sent(_ count: Int) {}
    /// Called last, when the stream has closed.
    func closed(_ code: nghttp2_error_code) {}

    // MARK: Input

    final func receive(_ bytes: UnsafeBufferPointer<UInt8>) {
        var rest = unsafe bytes[...]
        do throws(RPCError) {
            while unsafe !rest.isEmpty, !isDiscardingInput {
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
            discardInput()
            refuse(error)
        }
        consumed(bytes.count)
    }

    /// Drops the incomplete message and all further input, because the call is decided.
    ///
    /// The stream stays open until its last frame is sent, which a peer that does not read delays.
    final func discardInput() {
        isDiscardingInput = true
        if incoming.hasBegun { incoming = IncomingMessage() }
    }

    /// Returns `count` received bytes to the peer's flow-control window.
    ///
    /// Subclasses delay this call while too many received messages are unread.
    func consumed(_ count: Int) { session?.consume(count, of: self) }

    final func endInput() {
        guard !hasInputEnded else { return }
        hasInputEnded = true
        inputEnded()
    }

    // MARK: Output

    /// Queues a framed message or a part of one.
    final func send(_ message: WireParts) {
        guard session != nil, !isFinished else { return }
        outgoing.add(message.first)
        for part in message.rest { outgoing.add(part) }
    }

    /// Ends the local side after the queued messages.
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

/// Reassembles a length-prefixed gRPC message.
struct IncomingMessage {
    /// The maximum initial allocation, so that a peer cannot use up memory just by announcing a
    /// length.
    private static let firstBytes = 64 << 10
    /// The maximum second allocation, which holds a piece of a copied file.
    private static let secondBytes = (1 << 20) + firstBytes

    /// The number of prefix bytes received.
    private var prefix = 0
    private(set) var length = 0
    private var bytes: [UInt8] = []

    var hasBegun: Bool { prefix > 0 }
    /// The number of payload bytes received.
    var count: Int { bytes.count }

    /// Consumes input up to the end of the message, and returns the message if it is complete.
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
        // Once a fair part has arrived, one allocation saves the copies of repeated doubling.
        let received = unsafe bytes.count + part.count
        if received > bytes.capacity, length <= IncomingMessage.secondBytes {
            bytes.reserveCapacity(length)
        }
        unsafe bytes.append(contentsOf: UnsafeBufferPointer(rebasing: part))
        unsafe rest = rest.dropFirst(part.count)
        guard bytes.count == length else { return nil }
        defer { self = IncomingMessage() }
        return bytes
    }
}

/// A FIFO queue of serialized messages.
struct OutgoingMessages {
    private var messages: [[UInt8]] = []
    private var first = 0
    /// The number of bytes already taken from `messages[first]`.
    private var offset = 0
    /// The number of queued bytes.
    private(set) var count = 0

    mutating func add(_ bytes: [UInt8]) {
        guard !bytes.isEmpty else { return }
        count += bytes.count
        messages.append(bytes)
    }

    /// Removes the first `wanted` bytes, and passes them to `write`; `wanted` must not exceed `count`.
    mutating func take(_ wanted: Int, _ write: (ArraySlice<UInt8>) -> Void) {
        var left = wanted
        count -= wanted
        while left > 0 {
            let part = min(left, messages[first].count - offset)
            write(messages[first][offset..<offset + part])
            left -= part
            offset += part
            guard offset == messages[first].count else { return }
            messages[first] = []
            first += 1
            offset = 0
            // Compact periodically, or a queue that never drains would grow without bound.
            guard first == messages.count || first == 64 else { continue }
            messages.removeFirst(first)
            first = 0
        }
    }
}
