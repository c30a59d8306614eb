import Bytes

extension Loop {
    /// Connects to a host, performs a TLS handshake if the policy of `tls` requires one, and calls
    /// `then`.
    ///
    /// `limit` applies separately to connecting and to the handshake, but the handshake gets at
    /// least 3 s. A failed handshake never falls back to plaintext.
    public func connect(
        host: String, port: Int, within limit: Duration, tls: TLSEndpoint?,
        _ then: @escaping (Result<Connection, SocketError>) -> Void
    ) {
        connect(host: host, port: port, within: limit) { result in
            guard let tls, case .success(let connection) = result else { return then(result) }
            tls.secure(connection, host: host, within: max(limit, .seconds(3)), then)
        }
    }
}

extension TLSEndpoint {
    /// Starts TLS on an outgoing connection if this endpoint's policy requires it.
    package func secure(
        _ connection: Connection, host: String, within limit: Duration,
        _ then: @escaping (Result<Connection, SocketError>) -> Void
    ) {
        var reason = "cannot start a session for \(host)"
        switch adopt(connection) {
        case .plaintext, .optional: return then(.success(connection))
        case .unavailable(let problem): reason = problem
        case .required(let context):
            guard let session = TLSSession(context, on: connection, host: host) else { break }
            connection.tls = session
            ClientHandshake(connection, within: limit, then: then).advance()
            return connection.flush()
        }
        connection.close()
        then(.failure(SocketError(tls: reason)))
    }
}

/// Drives the TLS handshake of an outgoing connection, on the connection's event loop.
private final class ClientHandshake: Handshake, ConnectionEvents {
    private let connection: Connection
    private var then: ((Result<Connection, SocketError>) -> Void)?
    private var timer: LoopTimer?

    init(
        _ connection: Connection, within limit: Duration,
        then: @escaping (Result<Connection, SocketError>) -> Void
    ) {
        self.connection = connection
        self.then = then
        connection.handshake = self
        connection.events = self
        timer = connection.loop.after(limit) {
            self.fail(SocketError(handshake: "no answer within \(limit.components.seconds) s"))
        }
    }

    func advance() {
        guard let session = connection.tls else { return }
        if session.advanceHandshake() {
            connection.events = nil
            finish(.success(connection))
            // The TLS policy may have been replaced during the handshake.
            connection.endpoint?.review(connection)
        } else if let failure = session.failure {
            // Flushing sends the alert that tells the server why the handshake failed.
            _ = session.flush()
            fail(failure)
        }
    }

    private func fail(_ error: SocketError) {
        connection.close()
        finish(.failure(error))
    }

    private func finish(_ result: Result<Connection, SocketError>) {
        timer?.cancel()
        connection.handshake = nil
        let then = then
        self.then = nil
        then?(result)
    }

    func received(_ bytes: ByteBuffer) {}

    func inputClosed() {}

    func closed(_ error: SocketError?) {
        finish(.failure(error ?? SocketError(handshake: "the peer closed the connection")))
    }
}
