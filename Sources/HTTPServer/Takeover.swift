public import Bytes
public import Sockets

/// Connections of another protocol on the same port.
///
/// Which one a connection speaks is known from its first bytes, and asked only until its first
/// request.
public struct Takeover: Sendable {
    /// What such a connection begins with; the first byte is that of no HTTP method.
    public let magic: [UInt8]
    /// Called on the connection's event loop; sets its `events`.
    ///
    /// The server no longer counts the connection, nor closes it at shutdown; the buffer holds every
    /// byte received, `magic` among them.
    public let body: @Sendable (Connection, ByteBuffer) -> Void

    /// The protocol's own TLS policy, and what a client that the policy refuses is sent.
    let tls: (endpoint: TLSEndpoint, refusal: [UInt8])?

    /// A protocol that begins with `magic`, and who speaks it.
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
    /// Whether the bytes received are the beginning of another protocol's; if all of it is there,
    /// the connection is handed over.
    func isTaken(by takeover: Takeover) -> Bool {
        guard !takeover.magic.isEmpty else { return false }
        let bytes = pending.readableBytesView.prefix(takeover.magic.count)
        guard takeover.magic.starts(with: bytes) else {
            // Admitted by the other protocol's policy, which says nothing about HTTP.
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
        letGo()
        connection.events = nil
        takeover.body(connection, received)
        // reading may have been held back here
        connection.isReading = true
        return true
    }
}

extension ByteBuffer {
    /// The readable bytes in memory of their own size: a slice would keep all that it is a part of.
    init(copyOf other: ByteBuffer) {
        self.init(capacity: other.readableBytes)
        writeImmutableBuffer(other)
    }
}
