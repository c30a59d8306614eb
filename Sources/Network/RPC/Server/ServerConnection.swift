import Access
import Sockets
import Locks

/// An accepted gRPC connection, confined to its event loop.
final class ServerConnection: HTTP2Connection {
    /// How long a shutdown waits for the client to acknowledge its ping.
    private static let shutdownPingTimeout = Duration.seconds(1)

    let rules: ServerRules
    let context: ServerContext
    /// The calls whose requests began or grew during the current socket read.
    var unfinished: [ServerCall] = []

    init(_ connection: Connection, rules: ServerRules) {
        self.rules = rules
        context = ServerContext(
            address: connection.remoteAddress, port: connection.remotePort,
            hasCertificate: connection.isPeerVerified)
        super.init(connection, isServer: true, silence: KeepaliveSettings())
    }

    override func accept(_ id: Int32) -> HTTP2Stream? { ServerCall(id: id, connection: self) }

    override func receivedAll() {
        for call in unfinished { call.waitForRest() }
        unfinished.removeAll(keepingCapacity: true)
    }

    /// Stops accepting calls, and closes the connection when the running ones finish.
    ///
    /// Calls are still accepted until a ping's acknowledgement proves that the client has seen the
    /// GOAWAY.
    func stop() {
        submitShutdownNotice()
        ping()
        flush()
        loop.after(ServerConnection.shutdownPingTimeout) { [weak self] in self?.pingAcknowledged() }
        isStopping = true
    }

    private var isStopping = false

    override func pingAcknowledged() {
        super.pingAcknowledged()
        guard isStopping else { return }
        isStopping = false
        submitGoAway()
        flush()
    }

    override func lost(_ error: SocketError?) {
        rules.register.remove(ObjectIdentifier(self))
    }
}

/// The configuration and state shared by all calls of a server.
final class ServerRules: Sendable {
    /// Everything about one method, so that a call looks up its path only once.
    final class Method: Sendable {
        let handler: RPCRoutes.Handler
        let fast: FastPath.Method?
        let permission: Permission?
        /// The maximum size of a request message.
        let messageBytes: Int

        init(
            _ handler: RPCRoutes.Handler, fast: FastPath.Method?, permission: Permission?,
            messageBytes: Int
        ) {
            self.handler = handler
            self.fast = fast
            self.permission = permission
            self.messageBytes = messageBytes
        }
    }

    /// The methods by `:path`.
    let methods: [String: Method]
    let gate: RPCGate?
    let identity: LocalIdentity?
    let room = RequestMemoryBudget()
    let register = ConnectionRegistry()

    init(routes: RPCRoutes, fast: FastPath, messageBytes: Int) {
        var methods: [String: Method] = [:]
        for (path, handler) in routes.handlers {
            methods[path] = Method(
                routes.adminChanges?.logging(handler, of: path) ?? handler,
                fast: fast.methods[path], permission: routes.permissions[path],
                messageBytes: RPCSettings.requestLimit(path, longest: messageBytes))
        }
        self.methods = methods
        gate = routes.gate
        identity = routes.identity
    }
}

/// Tracks a server's connections and running handlers for graceful shutdown.
final class ConnectionRegistry: Sendable {
    private struct State {
        var connections: [ObjectIdentifier: OnLoop<ServerConnection>] = [:]
        var running = 0
        var isClosing = false
        var waiters: [CheckedContinuation<Void, Never>] = []
    }

    private let state = Mutex(State())

    /// Adds a connection and returns the new count, or `nil` if the server is stopping.
    func add(_ connection: OnLoop<ServerConnection>, _ id: ObjectIdentifier) -> Int? {
        state.withLock { state in
            guard !state.isClosing else { return nil }
            state.connections[id] = connection
            return state.connections.count
        }
    }

    func remove(_ id: ObjectIdentifier) { change { $0.connections[id] = nil } }
    func began() { state.withLock { $0.running += 1 } }
    func ended() { change { $0.running -= 1 } }

    /// Rejects new connections, and runs `work` on each existing one.
    func close(_ work: @escaping @Sendable (ServerConnection) -> Void) {
        let connections = state.withLock { state in
            state.isClosing = true
            return Array(state.connections.values)
        }
        for connection in connections { connection.run(work) }
    }

    /// Waits until all connections have closed and all method handlers have returned.
    func drained() async {
        await withCheckedContinuation { continuation in change { $0.waiters.append(continuation) } }
    }

    private func change(_ work: (inout State) -> Void) {
        let waiters = state.withLock { state in
            work(&state)
            guard state.isClosing, state.connections.isEmpty, state.running == 0 else {
                return [CheckedContinuation<Void, Never>]()
            }
            defer { state.waiters = [] }
            return state.waiters
        }
        for waiter in waiters { waiter.resume() }
    }
}
