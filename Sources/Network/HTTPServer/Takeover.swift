public import Bytes
public import Sockets

/// A second protocol, such as Raft, that shares the HTTP port and takes over its own connections.
///
/// The protocol is detected from the first bytes of a connection, before any HTTP request.
public struct Takeover: Sendable {
    /// The prefix that identifies the protocol; its first byte must not start an HTTP method.
    public let magic: [UInt8]
    /// Takes over a connection on its event loop, and must set the connection's `events`.
    ///
    /// The buffer holds all bytes received so far, including `magic`. From then on, the HTTP server
    /// neither counts the connection against its limit nor closes it at shutdown.
    public let body: @Sendable (Connection, ByteBuffer) -> Void

    /// The protocol's TLS policy, and the bytes to send to a client that the policy rejects.
    let tls: (endpoint: TLSEndpoint, refusal: [UInt8])?

    /// Creates a takeover that passes connections starting with `magic` to `body`.
    public init(
        magic: [UInt8], tls: (endpoint: TLSEndpoint, refusal: [UInt8])? = nil,
        body: @escaping @Sendable (Connection, ByteBuffer) -> Void
    ) {
        self.magic = magic
        self.tls = tls
        self.body = body
    }

    var secondary: TLSAcceptor.Secondary? {
        guard let tls, let first = magic.first else { return nil }
        return (tls.endpoint, first)
    }
}

extension ConnectionHandler {
    /// Hands the connection over to the other protocol once its complete magic has arrived.
    ///
    /// - Returns: True if the input must not be parsed as HTTP, including after a partial match.
    func isTaken(by takeover: Takeover) -> Bool {
        guard !takeover.magic.isEmpty else { return false }
        let bytes = pending.readableBytesView.prefix(takeover.magic.count)
        guard takeover.magic.starts(with: bytes) else {
            // A client admitted under the other protocol's TLS policy must not use HTTP.
            guard let tls = takeover.tls, connection.belongs(to: tls.endpoint) else { return false }
            close()
            return true
        }
        if bytes.count < takeover.magic.count {
            if hasInputEnded { close() }
            return true
        }
        if let tls = takeover.tls, !connection.transfer(to: tls.endpoint) {
            pending = ByteBuffer()
            output.writeBytes(tls.refusal)
            closeAfterWrites()
            return true
        }
        let received = ByteBuffer(copyOf: pending)
        pending = ByteBuffer()
        detach()
        connection.events = nil
        takeover.body(connection, received)
        // The HTTP connection handler may have paused reading.
        connection.isReading = true
        return true
    }
}

extension ByteBuffer {
    /// Copies the readable bytes of `other` into new storage, which a slice would share instead.
    init(copyOf other: ByteBuffer) {
        self.init(capacity: other.readableBytes)
        writeImmutableBuffer(other)
    }
}
