internal import Bytes
internal import Sockets

/// Connects and reconnects to one gRPC server on demand, confined to one event loop.
final class ClientChannel {
    private let host: String
    private let port: Int
    private let loop: Loop
    private let silence: KeepaliveSettings
    private let tls: TLSEndpoint
    private var connection: ClientConnection?
    /// Calls that wait for the connection.
    private var waiting: [ClientCall] = []
    private var isDialing = false
    private var isClosed = false

    init(host: String, port: Int, loop: Loop, silence: KeepaliveSettings, tls: TLSEndpoint) {
        self.tls = tls
        self.host = host
        self.port = port
        self.loop = loop
        self.silence = silence
    }

    /// Sends a call, over a new connection if there is none.
    func start(_ call: ClientCall) {
        guard !isClosed else {
            return call.end(RPCError(code: .unavailable, message: "this server is stopping"))
        }
        call.start()
        if let connection { return call.begin(on: connection) }
        waiting.append(call)
        guard !isDialing else { return }
        isDialing = true
        loop.connect(host: host, port: port, within: RPCSettings.connectTime, tls: tls) {
            self.dialed($0)
        }
    }

    private func dialed(_ result: Result<Connection, SocketError>) {
        isDialing = false
        let calls = waiting
        waiting = []
        switch result {
        case .success(let socket) where isClosed: socket.close()
        case .success(let socket):
            let name = host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
            let connection = ClientConnection(socket, authority: name, silence: silence, self)
            self.connection = connection
            socket.events = connection
            for call in calls { call.begin(on: connection) }
            connection.flush()
        case .failure(let error):
            let problem = RPCError(
                code: .unavailable,
                message: "gRPC port \(port) cannot be reached: \(error)")
            for call in calls { call.end(problem) }
        }
    }

    /// Stops using `connection` for new calls.
    func forget(_ connection: ClientConnection) {
        if self.connection === connection { self.connection = nil }
    }

    /// Fails current and future calls.
    func close() {
        isClosed = true
        let calls = waiting
        waiting = []
        for call in calls {
            call.end(RPCError(code: .unavailable, message: "this server is stopping"))
        }
        connection?.connection.close()
        connection = nil
    }
}

/// A connection to another server.
final class ClientConnection: HTTP2Connection {
    /// The value of the `:authority` header.
    let authority: String
    private var channel: ClientChannel?
    /// The error message for calls that are in flight when the connection closes.
    private(set) var lossReason = "the connection was lost"
    private var hasReceived = false

    /// The error that ends long-lived streams after a TLS change, so that their callers reconnect.
    static let outdatedError = RPCError(code: .unavailable, message: "the TLS settings changed")

    init(
        _ connection: Connection, authority: String, silence: KeepaliveSettings,
        _ channel: ClientChannel
    ) {
        self.authority = authority
        self.channel = channel
        super.init(connection, isServer: false, silence: silence)
    }

    override func received(_ bytes: ByteBuffer) {
        if !hasReceived, bytes.readableBytesView.starts(with: "HTTP/1.".utf8) {
            lossReason =
                bytes.readableBytesView.contains("requires TLS".utf8)
                ? "the server requires TLS: set grpc.ca and a certificate in security.toml"
                : "the peer answered with HTTP/1: is this the gRPC port?"
        }
        hasReceived = true
        super.received(bytes)
    }

    override func closed(_ error: SocketError?) {
        if let error, error.isHandshakeFailure { lossReason = "\(error)" }
        super.closed(error)
    }

    /// Retires this connection after a change of TLS settings; it closes after its last call.
    override func outdated() {
        channel?.forget(self)
        let endless = ["/SendHeartbeat", "/KeepConnected"]
        for stream in Array(streams.values) where endless.contains(where: stream.path.hasSuffix) {
            stream.refuse(ClientConnection.outdatedError)
        }
        closeWhenIdle()
    }

    private func closeWhenIdle() {
        guard !streams.isEmpty else { return connection.closeWhenWritten() }
        loop.after(.milliseconds(250)) { self.closeWhenIdle() }
    }

    override func goingAway() { channel?.forget(self) }

    override func ticked() {
        guard isIdle(for: RPCSettings.idleTime) else { return }
        channel?.forget(self)
        connection.close()
    }

    override func lost(_ error: SocketError?) {
        channel?.forget(self)
        channel = nil
    }
}
