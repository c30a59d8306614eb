public import Log
import Model
public import Sockets

/// Why a server cannot be started.
public enum RPCServerError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The host has no address, or the port is taken or not allowed.
    case cannotListen(host: String, port: Int, reason: String)

    /// The error message, with a suggested fix.
    public var description: String {
        switch self {
        case .cannotListen(let host, let port, let reason):
            "cannot listen for gRPC on \(host):\(port): \(reason); is another server running there? "
                + "-port.grpc chooses another port"
        }
    }
}

/// A gRPC server on one port: HTTP/2, with or without TLS, no compression.
///
/// Calls to unregistered methods fail with `UNIMPLEMENTED`.
public final class RPCServer: Sendable {
    /// The default maximum number of open connections; further ones are closed immediately.
    public static let connectionLimit = 4096

    /// The listening port.
    public let port: Int
    private let listener: Listener
    private let register: ConnectionRegistry

    private init(_ listener: Listener, _ register: ConnectionRegistry) {
        port = listener.port
        self.listener = listener
        self.register = register
    }

    /// Starts a server, and returns once it is listening.
    ///
    /// A `port` of 0 picks a free port. `maxRequestBytes` limits the size of requests, with the
    /// exceptions in `RPCSettings.requestLimit`. The handlers in `fast` serve small unary calls
    /// without creating a task.
    public static func start(
        host: String, port: Int, services: [any RPCService], loops: Loops, tls: TLSEndpoint? = nil,
        maxRequestBytes: Int = RPCSettings.messageBytes, fast: FastPath = FastPath(),
        connectionLimit: Int = RPCServer.connectionLimit, logger: Logger
    ) async throws(RPCServerError) -> RPCServer {
        var routes = RPCRoutes()
        for service in services { service.register(in: &routes) }
        let rules = ServerRules(routes: routes, fast: fast, messageBytes: maxRequestBytes)
        do {
            let listener = try await Listener.start(
                host: host.isEmpty ? "0.0.0.0" : host, port: port, on: loops,
                tls: tls.map { TLSAcceptor($0) }, isRPC: true,
                refused: { [logger = logger.countingRepeats()] in
                    logger.warning("cannot accept a gRPC connection: \($0)")
                },
                accept: { accept($0, rules, connectionLimit, logger) })
            return RPCServer(listener, rules.register)
        } catch {
            throw .cannotListen(host: host, port: port, reason: "\(error)")
        }
    }

    private static func accept(
        _ socket: Connection, _ rules: ServerRules, _ connectionLimit: Int, _ logger: Logger
    ) {
        let connection = ServerConnection(socket, rules: rules)
        let box = OnLoop(connection, on: socket.loop)
        guard let count = rules.register.add(box, ObjectIdentifier(connection)) else {
            return socket.close()
        }
        // Send nothing until the client does, since it may not speak HTTP/2.
        socket.events = connection
        guard socket.fits(asOneOf: count, limit: connectionLimit) else {
            logger.warning(
                "closing a new gRPC connection: the limit is \(connectionLimit), of which one client "
                    + "may have seven eighths")
            return socket.close()
        }
    }

    /// Stops accepting calls, and aborts those still running after `grace`; safe to call twice.
    public func shutdown(grace: Duration) async {
        await listener.close()
        register.close { $0.stop() }
        let register = register
        let timer = Task {
            guard (try? await Task.sleep(for: grace)) != nil else { return }
            register.close { $0.connection.close() }
        }
        await register.drained()
        timer.cancel()
    }
}
