/// Takes a connection's input until TLS is established or ruled out.
protocol Handshake: AnyObject {
    /// Continues the handshake; called when the socket is readable.
    func advance()
}

extension Loop {
    /// The limit of server handshake steps per turn (loop iteration), as RSA signing can take 1 ms.
    private static let handshakeStepsPerTurn = 8

    /// Returns whether this turn allows another step; if not, epoll reports the socket next turn.
    func takeHandshakeStep() -> Bool {
        tls.handshakeSteps += 1
        return tls.handshakeSteps <= Loop.handshakeStepsPerTurn
    }
}

extension Connection {
    /// Whether the peer presented a certificate from a trusted CA, with an allowed common name.
    public var isPeerVerified: Bool { tls?.isPeerVerified == true }

    /// Whether the connection uses TLS.
    public var isEncrypted: Bool { tls != nil }

    /// Returns whether the connection was accepted for this endpoint's protocol.
    public func belongs(to endpoint: TLSEndpoint) -> Bool { self.endpoint === endpoint }

    /// Assigns an accepted connection to the second protocol on its port, such as Raft; returns
    /// false if that protocol's TLS policy refuses the connection.
    ///
    /// A TLS session serves only the protocol that it was negotiated for.
    public func transfer(to endpoint: TLSEndpoint) -> Bool {
        isEncrypted ? belongs(to: endpoint) : endpoint.admitPlaintext(self)
    }
}
