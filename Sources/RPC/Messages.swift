public import WireMessages

/// The messages of the other side, in the order in which they were sent.
public struct RPCAsyncSequence<Element: WireMessage>: AsyncSequence, Sendable {
    let inbox: Inbox
    var limit: FieldLimit?

    /// Reads the messages one by one.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate var messages: AsyncThrowingStream<[UInt8], any Error>.Iterator
        fileprivate let sequence: RPCAsyncSequence

        /// The next message; `nil` when the other side has ended its part of the call.
        public mutating func next() async throws -> Element? {
            try await nextEncoded()?.decode()
        }

        /// The same for a reader that chooses when to decode.
        package mutating func nextEncoded() async throws -> EncodedMessage<Element>? {
            guard let bytes = try await messages.next() else {
                // a cancelled task gets no more, whether there was more or not
                try Task.checkCancellation()
                return nil
            }
            sequence.inbox.read(bytes)
            return EncodedMessage(bytes: bytes, limit: sequence.limit)
        }
    }

    /// For one reader only.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(messages: inbox.messages.makeAsyncIterator(), sequence: self)
    }
}

/// A message as it came, which takes a fraction of the memory that it will once it is decoded.
package struct EncodedMessage<Element: WireMessage>: Sendable {
    fileprivate let bytes: [UInt8]
    fileprivate let limit: FieldLimit?

    package var byteCount: Int { bytes.count }

    package func decode() throws(RPCError) -> Element { try Element(call: bytes, limit: limit) }
}

/// Where messages to the other side are written.
public struct RPCWriter<Element: WireMessage>: Sendable {
    let outbox: Outbox

    /// Sends a message; returns when there is room for the next.
    ///
    /// Throws when the other side has gone.
    public func write(_ message: Element) async throws { try await outbox.write(message.framed) }
}

/// How many fields a message may have, and what its sender hears beyond that.
public struct FieldLimit: Sendable {
    let count: Int
    let refusal: String

    /// Refuses messages with more fields than `count`, entries of lists included.
    public init(_ count: Int, refusal: String) {
        self.count = count
        self.refusal = refusal
    }
}

extension WireMessage {
    /// The bytes behind room for a flag and their length.
    var framed: [UInt8] { serializedBytes(behind: Framing.prefixBytes) }

    /// Reads a message that came with a call.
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
