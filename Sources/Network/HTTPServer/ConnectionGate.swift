import Log
import Platform
import Sockets
import Synchronization

/// Admits new connections and attaches a `ConnectionHandler` to each.
///
/// Other servers use the same port as clients, and must get through when clients have filled it.
/// A connection beyond the clients' share is therefore admitted on probation, until its first
/// request shows who is calling.
struct ConnectionGate: Sendable {
    /// Who has sent a request; a false claim gains only a connection, and no permission.
    enum Caller {
        /// Another server, which keeps its connection.
        case peer
        /// A health check or a status query, which gets one response.
        case monitor
        case client

        private static let monitorPaths: Set = [
            "/healthz", "/readyz", "/cluster/healthz", "/metrics", "/status", "/cluster/status",
            "/cluster/report",
        ]

        init(_ request: HTTPRequest) {
            let isReplication = request.query.items.contains { $0 == ("type", "replicate") }
            if isReplication || request.hasHeader("x-weed-peer") {
                self = .peer
            } else {
                self = Caller.monitorPaths.contains(request.path) ? .monitor : .client
            }
        }
    }

    /// The state of a connection that must still show that it comes from a peer.
    final class Probation {
        private let gate: ConnectionGate
        private let cause: String

        fileprivate init(_ gate: ConnectionGate, cause: String) {
            self.gate = gate
            self.cause = cause
        }

        /// The error message for a client.
        var refusal: String { "too many connections, try again: \(cause)" }

        func noteRefusal() { gate.noteRefusal(cause) }
    }

    /// How many connections are admitted on probation beyond the limit.
    private static let peerConnections = 4096
    /// How long a connection on probation may take to send its first request.
    private static let probationTime = Duration.seconds(1)

    private let contexts: PerLoop<LoopContext>
    private let limit: Int
    private let logger: Logger
    private let clients = ConnectionCount()
    /// The connections that came when their client had no place left among ``clients``.
    private let surplus = ConnectionCount()

    init(contexts: PerLoop<LoopContext>, limit: Int, logger: Logger) {
        self.contexts = contexts
        self.limit = limit
        self.logger = logger.countingRepeats()
    }

    /// Sets a new connection up, or closes it when there is no room even for a peer.
    func begin(_ connection: Connection) {
        let hasPlace = clients.enter(connection, limit: limit)
        guard hasPlace || surplus.enter(connection, limit: ConnectionGate.peerConnections) else {
            noteRefusal(limitText)
            return connection.close()
        }
        let count = hasPlace ? clients : surplus
        let handler = ConnectionHandler(connection, shared: contexts[connection.loop]) {
            count.leave()
        }
        guard !hasPlace || connection.admittedAs == .peer else { return }
        handler.probation = Probation(
            self, cause: hasPlace ? "\(SocketError.noDescriptor)" : limitText)
        connection.loop.after(ConnectionGate.probationTime) { [weak handler] in
            guard let handler, handler.phase != .closed, let probation = handler.probation else {
                return
            }
            probation.noteRefusal()
            handler.close()
        }
    }

    /// Logs that a connection was turned away.
    func noteRefusal(_ reason: String) {
        logger.warning("connections refused", metadata: ["reason": reason])
    }

    private var limitText: String {
        "the limit is \(limit) connections per port, of which one client may have seven eighths"
    }
}

/// Counts open connections over all event loops.
private final class ConnectionCount: Sendable {
    private let count = Atomic(0)

    /// Counts a connection if its client's share of `limit` has room, and returns whether it has.
    func enter(_ connection: Connection, limit: Int) -> Bool {
        let fits = connection.fits(
            asOneOf: count.wrappingAdd(1, ordering: .relaxed).newValue, limit: limit)
        if !fits { leave() }
        return fits
    }

    func leave() {
        count.wrappingSubtract(1, ordering: .relaxed)
    }
}
