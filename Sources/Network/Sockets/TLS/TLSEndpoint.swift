import Locks

/// The TLS policy of one listener, or of one kind of outgoing connection.
///
/// The policy can be replaced at any time, and also applies to open connections. Incoming
/// connections that violate it are closed, and outgoing connections receive
/// ``ConnectionEvents/outdated()``.
public final class TLSEndpoint: Sendable {
    /// Whether connections use TLS, and with which context.
    public enum Policy: Sendable {
        /// No TLS.
        case plaintext
        /// A listener accepts both TLS and plaintext; a client dials without TLS.
        case optional(TLSContext)
        /// Only TLS.
        case required(TLSContext)
        /// All connections fail, because the configuration is invalid for the given reason.
        case unavailable(String)

        /// The context, if there is one.
        public var context: TLSContext? {
            switch self {
            case .optional(let context), .required(let context): context
            case .plaintext, .unavailable: nil
            }
        }

        /// Whether a listener accepts plaintext, and a client dials it.
        public var allowsPlaintext: Bool {
            switch self {
            case .plaintext, .optional: true
            case .required, .unavailable: false
            }
        }
    }

    private struct State {
        var policy: Policy
        /// A deferred loader, called once to set `policy` when the policy is first needed.
        var load: (@Sendable () -> Policy)?
        /// The loops that have connections of this endpoint, and the number of those connections.
        ///
        /// Weak references would need no count, but would slow down every retain of a loop.
        var loops: [ObjectIdentifier: (loop: Loop, connections: Int)] = [:]
        var statistics = TLSStatistics()

        mutating func loadedPolicy() -> Policy {
            if let load = load.take() { policy = load() }
            return policy
        }
    }

    /// The endpoint's name in status reports and metrics.
    public let name: String
    /// Whether the endpoint accepts or dials connections.
    public let side: TLSOptions.Side
    private let state: Mutex<State>

    /// Creates an endpoint with an initial policy.
    public init(_ name: String, _ side: TLSOptions.Side, policy: Policy = .plaintext) {
        self.name = name
        self.side = side
        state = Mutex(State(policy: policy))
    }

    /// The current policy.
    public var policy: Policy { state.withLock { $0.loadedPolicy() } }

    /// The URL scheme: `https` for a listener that offers TLS or a client that dials with TLS,
    /// otherwise `http`.
    public var scheme: String {
        let policy = policy
        return (side == .server ? policy.context == nil : policy.allowsPlaintext) ? "http" : "https"
    }

    /// The listener's counts of plaintext and refused connections.
    public var statistics: TLSStatistics {
        state.withLock {
            $0.statistics.forgetPastPeers()
            return $0.statistics
        }
    }

    /// Loads the policy lazily, so that a command reads only the keys that it uses.
    public func applyAtFirstUse(_ load: @escaping @Sendable () -> Policy) {
        state.withLock { $0.load = load }
    }

    /// Replaces the policy.
    public func apply(_ policy: Policy) {
        let loops = state.withLock { state in
            state.policy = policy
            state.load = nil
            return state.loops.values.map(\.loop)
        }
        for loop in loops {
            loop.execute {
                for case let connection? in loop.connections + loop.scripted
                where connection.endpoint === self && connection.handshake == nil {
                    self.review(connection)
                }
            }
        }
    }

    /// Registers a connection with this endpoint, and returns the current policy.
    func adopt(_ connection: Connection) -> Policy {
        release(connection)
        connection.endpoint = self
        guard !connection.isClosed else { return policy }
        connection.isRegisteredWithEndpoint = true
        return state.withLock { [loop = connection.loop] state in
            state.loops[ObjectIdentifier(loop), default: (loop, 0)].connections += 1
            return state.loadedPolicy()
        }
    }

    /// Adopts an accepted connection without TLS; false if the policy refuses it.
    func admitPlaintext(_ connection: Connection) -> Bool {
        guard adopt(connection).allowsPlaintext else {
            noteRefusal(of: connection, "it does not use TLS")
            return false
        }
        connection.isCountedAsPlaintext = true
        state.withLock { [peer = connection.remoteAddress] in
            $0.statistics.opened(peer, isTLSOffered: $0.policy.context != nil)
        }
        return true
    }

    /// Removes a connection from its endpoint's counts.
    func release(_ connection: Connection) {
        if connection.isRegisteredWithEndpoint {
            connection.isRegisteredWithEndpoint = false
            connection.endpoint?.state.withLock { [loop = ObjectIdentifier(connection.loop)] in
                $0.loops[loop]?.connections -= 1
                if $0.loops[loop]?.connections == 0 { $0.loops[loop] = nil }
            }
        }
        guard connection.isCountedAsPlaintext else { return }
        connection.isCountedAsPlaintext = false
        connection.endpoint?.state.withLock { [peer = connection.remoteAddress] in
            $0.statistics.closed(peer, isTLSOffered: $0.policy.context != nil)
        }
    }

    func noteRefusal(of connection: Connection, _ reason: String) {
        state.withLock { [peer = connection.remoteAddress] in $0.statistics.refused(peer, reason) }
    }

    /// Enforces the current policy on an established connection.
    func review(_ connection: Connection) {
        let policy = policy
        if side == .client {
            let wanted = policy.allowsPlaintext ? nil : policy.context
            guard connection.tls?.context !== wanted, !connection.isOutdated else { return }
            connection.isOutdated = true
            connection.events?.outdated()
        } else if let session = connection.tls {
            guard let context = policy.context, context !== session.context,
                !session.verifyAgain(with: context)
            else { return }
            noteRefusal(of: connection, "its certificate is no longer accepted")
            connection.close()
        } else if !policy.allowsPlaintext, connection.isCountedAsPlaintext {
            noteRefusal(of: connection, "it does not use TLS")
            connection.close()
        }
    }
}

/// The endpoints of this process; plaintext until the program has read its configuration.
extension TLSEndpoint {
    /// The master's HTTP port.
    public static let masterHTTP = TLSEndpoint("master_http", .server)
    /// Raft, on the master's HTTP port.
    public static let masterRaft = TLSEndpoint("master_raft", .server)
    /// The master's gRPC port.
    public static let masterGRPC = TLSEndpoint("master_grpc", .server)
    /// The volume server's HTTP port.
    public static let volumeHTTP = TLSEndpoint("volume_http", .server)
    /// The volume server's `-port.public`, which accepts plaintext regardless of `tls.mode`.
    public static let volumePublic = TLSEndpoint("volume_public", .server)
    /// The volume server's gRPC port.
    public static let volumeGRPC = TLSEndpoint("volume_grpc", .server)
    /// HTTP requests to servers of the cluster.
    public static let httpClient = TLSEndpoint("http_client", .client)
    /// gRPC calls of a volume server or a command.
    public static let grpcClient = TLSEndpoint("grpc_client", .client)
    /// gRPC calls of a master.
    public static let masterGRPCClient = TLSEndpoint("master_grpc_client", .client)
    /// Raft connections to masters.
    public static let raftClient = TLSEndpoint("raft_client", .client)

    /// All endpoints.
    public static let all = cluster + [volumePublic]
    /// The endpoints that `tls.mode` applies to, listeners first.
    public static let cluster = [
        masterHTTP, masterRaft, masterGRPC, volumeHTTP, volumeGRPC, httpClient, grpcClient,
        masterGRPCClient, raftClient,
    ]
}
