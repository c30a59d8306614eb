package import Model
package import Sockets

/// Connects and reconnects to one gRPC server on demand, confined to one event loop.
package final class ClientChannel {
    private let address: PeerAddress
    private let loop: Loop
    private let silence: KeepaliveSettings
    private let tls: TLSEndpoint
    /// The connection for new calls.
    private var connection: RPCClientConnection?
    /// All open connections, including those that only finish their calls.
    private var connections: [RPCClientConnection] = []
    /// Calls that wait for the connection.
    private var waiting: [RPCClientCall] = []
    private var isDialing = false
    private var isClosed = false

    package init(to address: PeerAddress, loop: Loop, silence: KeepaliveSettings, tls: TLSEndpoint)
    {
        self.tls = tls
        self.address = address
        self.loop = loop
        self.silence = silence
    }

    /// Sends a call, over a new connection if there is none.
    func start(_ call: RPCClientCall) {
        guard !isClosed else {
            return call.end(RPCError(code: .unavailable, message: "this server is stopping"))
        }
        call.start()
        if let connection { return call.begin(on: connection) }
        if let reason = WrongPeers.shared.refusal(of: address.http, expecting: call.identity) {
            return call.end(RPCError(code: .unavailable, message: reason))
        }
        waiting.append(call)
        guard !isDialing else { return }
        isDialing = true
        loop.connect(
            host: address.host, port: address.grpcPort, within: RPCSettings.connectTime, tls: tls
        ) {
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
            let connection = RPCClientConnection(socket, to: address, silence: silence, self)
            self.connection = connection
            connections.append(connection)
            socket.events = connection
            for call in calls { call.begin(on: connection) }
            connection.flush()
        case .failure(let error):
            let problem = RPCError(
                code: .unavailable,
                message: "gRPC port \(address.grpcPort) cannot be reached: \(error)")
            for call in calls { call.end(problem) }
        }
    }

    /// Stops using `connection` for new calls.
    func forget(_ connection: RPCClientConnection) {
        if self.connection === connection { self.connection = nil }
    }

    /// Releases a connection that has closed.
    func remove(_ connection: RPCClientConnection) {
        forget(connection)
        connections.removeAll { $0 === connection }
    }

    /// Fails current and future calls.
    package func close() {
        isClosed = true
        let calls = waiting
        waiting = []
        for call in calls {
            call.end(RPCError(code: .unavailable, message: "this server is stopping"))
        }
        for open in connections { open.connection.close() }
        connection = nil
    }
}
