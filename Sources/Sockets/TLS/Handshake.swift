/// Takes a connection's input until TLS is established or ruled out.
protocol Handshake: AnyObject {
    /// Continues the handshake; called when the socket is readable.
    func advance()
}

extension Loop {
    /// The maximum server handshake steps per loop iteration; an RSA signature can take a
    /// millisecond.
    private static let handshakeStepsPerTurn = 8

    /// Whether this turn has time for another step; if not, epoll reports the socket again.
    func takeHandshakeStep() -> Bool {
        tls.handshakeSteps += 1
        return tls.handshakeSteps <= Loop.handshakeStepsPerTurn
    }
}

extension Connection {
    /// Whether the peer presented a certificate that the configured authorities and names admit.
    public var isPeerVerified: Bool { tls?.isPeerVerified == true }

    /// Whether the connection uses TLS.
    public var isEncrypted: Bool { tls != nil }

    /// Returns whether the connection was accepted for this endpoint's protocol.
    public func belongs(to endpoint: TLSEndpoint) -> Bool { self.endpoint === endpoint }

    /// Hands an accepted connection to its port's secondary protocol; returns false if it is
    /// refused.
    ///
    /// A TLS session serves only the protocol that it was negotiated for.
    public func transfer(to endpoint: TLSEndpoint) -> Bool {
        isEncrypted ? belongs(to: endpoint) : endpoint.admitPlaintext(self)
    }
}
