/// The handler of a connection's input until TLS is established, or the connection turns out not to
/// use TLS.
protocol Handshake: AnyObject {
    /// Continues the handshake; called when the socket is readable.
    func advance()
}

extension Loop {
    /// The maximum number of server-side handshake steps per iteration of the event loop.
    ///
    /// A step that signs with RSA can take 1 ms, during which the loop's other connections wait.
    private static let handshakeStepsPerTurn = 8

    /// Counts a handshake step, and returns whether it may run in this iteration of the event loop.
    ///
    /// If it may not, epoll reports the socket again in the next iteration.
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

    /// Returns whether the connection was accepted for the protocol that `endpoint` serves.
    public func belongs(to endpoint: TLSEndpoint) -> Bool { self.endpoint === endpoint }

    /// Hands an accepted connection to another protocol on the same port, such as Raft on the
    /// master's HTTP port.
    ///
    /// Returns `false` if `endpoint` refuses the connection. A TLS connection must have been
    /// negotiated for `endpoint`, and a plaintext connection must be allowed by the TLS policy of
    /// `endpoint`.
    public func transfer(to endpoint: TLSEndpoint) -> Bool {
        isEncrypted ? belongs(to: endpoint) : endpoint.admitPlaintext(self)
    }
}
