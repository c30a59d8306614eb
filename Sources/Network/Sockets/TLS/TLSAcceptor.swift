import Bytes
import Glibc

/// How a listener secures its connections.
public struct TLSAcceptor: Sendable {
    /// A second protocol on the same port, with TLS settings of its own.
    ///
    /// A TLS client selects this protocol through ALPN. A plaintext client selects it by sending
    /// `firstByte` first.
    public typealias Secondary = (endpoint: TLSEndpoint, firstByte: UInt8)

    /// How long a client has from connecting to the end of its handshake.
    public static let handshakeTimeout = Duration.seconds(10)
    /// The maximum number of pending handshakes per listener, divided among its event loops.
    ///
    /// At the limit, a new handshake evicts the oldest.
    public static let handshakeLimit = 2048

    let primary: TLSEndpoint
    let secondary: Secondary?

    /// Creates an acceptor for the `primary` protocol, and optionally for a second one on the same
    /// port.
    public init(_ primary: TLSEndpoint, secondary: Secondary? = nil) {
        self.primary = primary
        self.secondary = secondary
    }

    /// Wraps a listener's `accept` callback so that the handshake runs first.
    func securing(
        _ accept: @escaping @Sendable (Connection) -> Void, on loops: Loops
    ) -> @Sendable (Connection) -> Void {
        let limit = max(1, TLSAcceptor.handshakeLimit / loops.all.count)
        let pending = PerLoop(loops) { _ in PendingHandshakes(limit: limit) }
        return { begin($0, among: pending[$0.loop], accept: accept) }
    }

    /// Calls `accept` once the connection has completed its handshake or is admitted as plaintext.
    func begin(
        _ connection: Connection, among pending: PendingHandshakes,
        accept: @escaping (Connection) -> Void
    ) {
        if case .plaintext = primary.policy, secondary?.endpoint.policy.context == nil {
            return primary.admitPlaintext(connection) ? accept(connection) : connection.close()
        }
        pending.add(ServerHandshake(connection, acceptor: self, pending: pending, accept: accept))
    }
}

/// The unfinished handshakes of one listener on one loop, oldest first.
final class PendingHandshakes {
    private let limit: Int
    private var all: [ServerHandshake] = []

    init(limit: Int) { self.limit = limit }

    func add(_ handshake: ServerHandshake) {
        if all.count >= limit { all[0].giveUp("too many handshakes are unfinished") }
        all.append(handshake)
    }

    func remove(_ handshake: ServerHandshake) {
        if let index = all.firstIndex(where: { $0 === handshake }) { all.remove(at: index) }
    }
}

/// Detects whether an accepted connection uses TLS, and drives its handshake on the event loop.
final class ServerHandshake: Handshake, ConnectionEvents {
    private let connection: Connection
    private let acceptor: TLSAcceptor
    private let pending: PendingHandshakes
    private let accept: (Connection) -> Void
    private var endpoint: TLSEndpoint
    private var timer: LoopTimer?
    /// How many more bytes from a refused client are discarded before the connection is closed;
    /// `nil` unless the client was refused.
    private var discardLeft: Int?

    /// The first byte of a TLS handshake record.
    private static let recordType: UInt8 = 0x16
    /// The response to a plaintext client, which browsers, curl and gRPC clients can all display.
    private static let plaintextRefusal =
        "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\n"
        + "Content-Length: \(PlaintextRefusal.body.utf8.count)\r\nConnection: close\r\n\r\n"
        + PlaintextRefusal.body

    init(
        _ connection: Connection, acceptor: TLSAcceptor, pending: PendingHandshakes,
        accept: @escaping (Connection) -> Void
    ) {
        self.connection = connection
        self.acceptor = acceptor
        self.pending = pending
        self.accept = accept
        endpoint = acceptor.primary
        connection.handshake = self
        connection.events = self
        timer = connection.loop.after(TLSAcceptor.handshakeTimeout) {
            self.giveUp("the TLS handshake timed out")
        }
    }

    func advance() {
        if connection.tls == nil { detectProtocol() }
        guard let session = connection.tls, connection.loop.takeHandshakeStep() else { return }
        if session.advanceHandshake() {
            session.selectContext = nil
            _ = endpoint.adopt(connection)
            // The TLS policy may have been replaced during the handshake.
            endpoint.review(connection)
            if !connection.isClosed { handOver() }
        } else if let failure = session.failure {
            endpoint.noteRefusal(of: connection, "\(failure)")
            refuse(with: session.output)
        }
    }

    private func detectProtocol() {
        let first = connection.peekAtSocket()
        guard first >= 0 else {
            if first != -Int(EAGAIN), first != -Int(EINTR) { connection.close() }
            return
        }
        guard first != ServerHandshake.recordType else { return startSession() }
        if let secondary = acceptor.secondary, first == secondary.firstByte {
            // The secondary protocol enforces the policy later, in ``Connection/transfer(to:)``, so
            // that it can refuse the client in its own message format.
            _ = secondary.endpoint.adopt(connection)
            handOver()
        } else if endpoint.admitPlaintext(connection) {
            handOver()
        } else {
            refuse(with: ByteBuffer(string: ServerHandshake.plaintextRefusal))
        }
    }

    private func startSession() {
        let contexts = (endpoint.policy.context, acceptor.secondary?.endpoint.policy.context)
        guard let first = contexts.0 ?? contexts.1, let session = TLSSession(first, on: connection)
        else { return connection.close() }
        session.selectContext = { [unowned self] offered in
            guard let secondary = acceptor.secondary, contexts.1?.protocolIndex(in: offered) != nil
            else {
                endpoint = acceptor.primary
                return contexts.0
            }
            endpoint = secondary.endpoint
            return contexts.1
        }
        connection.tls = session
    }

    private func handOver() {
        finish()
        connection.events = nil
        accept(connection)
    }

    /// Sends a refusal, and waits for the client to close.
    ///
    /// Closing first could cause a TCP reset, and the client might then never read the refusal.
    private func refuse(with bytes: ByteBuffer) {
        connection.handshake = nil
        connection.tls = nil
        discardLeft = 1 << 20
        connection.write(bytes)
        connection.closeOutput()
    }

    /// Abandons the handshake.
    ///
    /// A client that has sent nothing is treated as a plaintext client if the policy allows
    /// plaintext.
    func giveUp(_ reason: String) {
        if discardLeft == nil, !connection.isClosed {
            if connection.tls == nil, endpoint.policy.allowsPlaintext,
                endpoint.admitPlaintext(connection)
            {
                return handOver()
            }
            endpoint.noteRefusal(of: connection, reason)
        }
        finish()
        connection.close()
    }

    private func finish() {
        timer?.cancel()
        connection.handshake = nil
        pending.remove(self)
    }

    func received(_ bytes: ByteBuffer) {
        discardLeft? -= bytes.readableBytes
        if (discardLeft ?? 0) <= 0 { connection.close() }
    }

    func inputClosed() { connection.close() }

    func closed(_ error: SocketError?) { finish() }
}

/// The 400 response to a plaintext request on a port that requires TLS.
package enum PlaintextRefusal {
    /// The response body; clients match this text, so it must not change.
    package static let body = "this port requires TLS\n"
}
