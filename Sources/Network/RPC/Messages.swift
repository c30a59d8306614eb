public import WireMessages

/// The messages received on a call, in order.
public struct RPCAsyncSequence<Element: WireMessage>: AsyncSequence, Sendable {
    let inbox: Inbox
    var limit: FieldLimit?

    /// Reads the messages one by one.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let sequence: RPCAsyncSequence

        /// Returns the next message, or `nil` once the peer has finished sending.
        public mutating func next() async throws -> Element? {
            try await nextEncoded()?.decode()
        }

        /// Returns the next message without decoding it.
        package mutating func nextEncoded() async throws -> EncodedMessage<Element>? {
            try await sequence.inbox.next().map { EncodedMessage(bytes: $0, limit: sequence.limit) }
        }
    }

    /// Calls `body` with every message, which is faster than a loop over many small ones.
    package func forEach(_ body: (Element) -> Void) async throws {
        var messages = makeAsyncIterator()
        while let first = try await messages.next() {
            body(first)
            while let message = try takeWaiting() { body(message) }
        }
    }

    private func takeWaiting() throws -> Element? {
        guard !Task.isCancelled, let bytes = inbox.take() else { return nil }
        return try Element(call: bytes, limit: limit)
    }

    /// Returns an iterator; the sequence supports only one reader.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(sequence: self)
    }
}

/// A received message that is not decoded yet, and so uses much less memory.
package struct EncodedMessage<Element: WireMessage>: Sendable {
    package var bytes: [UInt8]
    let limit: FieldLimit?

    package var byteCount: Int { bytes.count }

    package func decode() throws(RPCError) -> Element { try Element(call: bytes, limit: limit) }
}

/// Sends the messages of a streaming call.
public struct RPCWriter<Element: WireMessage>: Sendable {
    let outbox: Outbox

    /// Sends a message, suspending while the send buffer is full; throws if the call has ended.
    public func write(_ message: Element) async throws { try await outbox.write(message.framed) }

    /// Sends messages in order, and joins small ones, which would each cost a system call.
    package func write(contentsOf messages: [Element]) async throws {
        var joined: [UInt8] = []
        for message in messages {
            var framed = message.framed
            if !joined.isEmpty, joined.count + framed.count > Outbox.waitingBytes / 4 {
                try await outbox.write(WireParts(exchange(&joined, with: [])))
            }
            if joined.isEmpty { joined = framed.first } else { joined += framed.first }
            guard !framed.rest.isEmpty else { continue }
            framed.first = exchange(&joined, with: [])
            try await outbox.write(framed)
        }
        if !joined.isEmpty { try await outbox.write(WireParts(joined)) }
    }
}

/// Sends the response of a unary call in parts, so that it is never in memory as a whole.
package struct RPCPartWriter: Sendable {
    let outbox: Outbox

    /// Announces the length of the encoded message, which the parts must add up to.
    package func begin(length: Int) async throws {
        var prefix = [UInt8](repeating: 0, count: Framing.prefixBytes)
        Framing.setLength(length, in: &prefix)
        try await outbox.write(WireParts(prefix))
    }

    /// Sends the next bytes, suspending while the send buffer is full.
    package func write(_ part: [UInt8]) async throws { try await outbox.write(WireParts(part)) }
}

/// The maximum number of fields in a message, and the error text for exceeding it.
public struct FieldLimit: Sendable {
    let count: Int
    let refusal: String

    /// Creates a limit of `count` top-level fields, counting each occurrence of a repeated field.
    public init(_ count: Int, refusal: String) {
        self.count = count
        self.refusal = refusal
    }
}

extension WireMessage {
    /// The serialized message, preceded by the gRPC length prefix.
    var framed: WireParts {
        var parts = serializedParts(behind: Framing.prefixBytes)
        Framing.setLength(parts.count - Framing.prefixBytes, in: &parts.first)
        return parts
    }

    /// Decodes a received message, mapping failures to gRPC statuses.
    init(call bytes: [UInt8], limit: FieldLimit? = nil) throws(RPCError) {
        do throws(WireError) {
            try self.init(
                serializedBytes: bytes, fieldLimit: limit?.count ?? .max,
                memoryLimit: RPCSettings.decodedBytes)
        } catch {
            switch error {
            case .tooManyFields:
                throw RPCError(code: .resourceExhausted, message: limit?.refusal ?? "\(error)")
            case .tooDeep:
                throw RPCError(code: .resourceExhausted, message: "\(error)")
            case .tooLarge, .exceedsMemory:
                throw RPCError(
                    code: .resourceExhausted, message: "\(error): send a smaller message")
            case .truncated, .malformed, .invalidText:
                throw RPCError(
                    code: .invalidArgument,
                    message: "Can't deserialize to message of type \(Self.self): \(error)")
            }
        }
    }
}
