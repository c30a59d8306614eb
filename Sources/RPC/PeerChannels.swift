public import Model
public import Sockets
internal import Synchronization
public import ReplicaControl
public import WireMessages

/// Connections to other servers: one per address for calls, and one of its own for each stream that carries
/// much.
///
/// A connection that was lost is opened anew with the next call, without a pause.
public final class PeerChannels: Sendable {
    /// Addresses with a connection; beyond it the one that was used least recently is closed.
    public static let usualConnectionLimit = 512
    /// Long streams at once.
    public static let streamLimit = 1024

    private struct Shared {
        let channel: OnLoop<ClientChannel>
        var users = 0
        var lastUse: UInt64 = 0
    }

    private struct State {
        var shared: [String: Shared] = [:]
        var streams: [UInt64: OnLoop<ClientChannel>] = [:]
        var clock: UInt64 = 0
        var isClosed = false
    }

    private let loops: Loops
    private let connectionLimit: Int
    private let silence: Silence
    private let tls: TLSEndpoint
    private let state = Mutex(State())

    /// No connections yet; they run on `loops`, secured as `tls` says.
    public convenience init(
        loops: Loops, connectionLimit: Int = PeerChannels.usualConnectionLimit,
        tls: TLSEndpoint = .grpcClient
    ) {
        self.init(loops: loops, connectionLimit: connectionLimit, silence: Silence(), tls: tls)
    }

    /// No connections yet; those that fall silent are given up as `silence` says.
    init(loops: Loops, connectionLimit: Int, silence: Silence, tls: TLSEndpoint = .grpcClient) {
        self.tls = tls
        self.loops = loops
        self.connectionLimit = connectionLimit
        self.silence = silence
    }

    /// Makes a call of one message that may take `timeout`.
    public func call<Request, Response>(
        _ address: PeerAddress, timeout: Duration, _ method: UnaryMethod<Request, Response>,
        _ request: Request
    ) async throws(PeerError) -> Response {
        try await call(address, timeout: timeout) { try await $0.unary(method, request) }
    }

    /// Makes calls that may take `timeout` each; `nil` for a stream without an end.
    ///
    /// A server that cannot be reached is an error at once. Any error `body` throws is thrown as a
    /// ``ReplicaControl/PeerError`` that names the address.
    public func call<R: Sendable>(
        _ address: PeerAddress, timeout: Duration?,
        _ body: (RPCClient) async throws -> R
    ) async throws(PeerError) -> R {
        let channel = try acquire(address)
        defer { state.withLock { $0.shared[address.grpc]?.users -= 1 } }
        do {
            return try await body(RPCClient(channel: channel, timeout: timeout))
        } catch {
            throw PeerError(error, from: address)
        }
    }

    /// Makes calls on a connection of their own, which is closed when `body` returns; for streams
    /// that would hold others up.
    public func stream<R: Sendable>(
        _ address: PeerAddress, timeout: Duration? = nil,
        _ body: (RPCClient) async throws -> R
    ) async throws(PeerError) -> R {
        let channel = try makeChannel(address)
        let (number, problem) = state.withLock { state -> (UInt64, String?) in
            state.clock += 1
            if state.isClosed { return (0, "this server is stopping") }
            if state.streams.count >= PeerChannels.streamLimit {
                return (0, "too many open streams (\(PeerChannels.streamLimit))")
            }
            state.streams[state.clock] = channel
            return (state.clock, nil)
        }
        if let problem { throw PeerError(.unreachable, "\(address): \(problem)") }
        defer {
            _ = state.withLock { $0.streams.removeValue(forKey: number) }
            channel.run { $0.close() }
        }
        do {
            return try await body(RPCClient(channel: channel, timeout: timeout))
        } catch {
            throw PeerError(error, from: address)
        }
    }

    /// Closes every connection; calls under way fail, later ones too.
    public func close() async {
        let channels = state.withLock { state in
            state.isClosed = true
            defer { (state.shared, state.streams) = ([:], [:]) }
            return state.shared.values.map(\.channel) + state.streams.values
        }
        for channel in channels {
            await withCheckedContinuation { continuation in
                channel.run {
                    $0.close()
                    continuation.resume()
                }
            }
        }
    }

    /// How many addresses have a connection, and how many streams are open.
    var counts: (shared: Int, streams: Int) {
        state.withLock { ($0.shared.count, $0.streams.count) }
    }

    private func acquire(_ address: PeerAddress) throws(PeerError) -> OnLoop<ClientChannel> {
        let made =
            try state.withLock { $0.shared[address.grpc] == nil }
            ? makeChannel(address) : nil
        let (channel, leftOver) = state.withLock { state in
            use(address, made, &state)
        }
        leftOver?.run { $0.close() }
        guard let channel else {
            throw PeerError(
                .unreachable,
                "\(address): no connection: this server is stopping, or has "
                    + "\(connectionLimit) connections in use")
        }
        return channel
    }

    /// The channel to an address, and one that has to make room for it.
    private func use(
        _ address: PeerAddress, _ made: OnLoop<ClientChannel>?, _ state: inout State
    ) -> (OnLoop<ClientChannel>?, leftOver: OnLoop<ClientChannel>?) {
        guard !state.isClosed else { return (nil, nil) }
        var leftOver: OnLoop<ClientChannel>?
        if state.shared[address.grpc] == nil {
            if state.shared.count >= connectionLimit {
                let unused = state.shared.filter { $0.value.users == 0 }
                guard let oldest = unused.min(by: { $0.value.lastUse < $1.value.lastUse }) else {
                    return (nil, nil)
                }
                leftOver = state.shared.removeValue(forKey: oldest.key)?.channel
            }
            state.shared[address.grpc] = made.map { Shared(channel: $0) }
        }
        state.clock += 1
        state.shared[address.grpc]?.users += 1
        state.shared[address.grpc]?.lastUse = state.clock
        return (state.shared[address.grpc]?.channel, leftOver)
    }

    private func makeChannel(_ address: PeerAddress) throws(PeerError) -> OnLoop<ClientChannel> {
        guard (1...Int(UInt16.max)).contains(address.grpcPort) else {
            throw PeerError(
                .unreachable,
                "\(address.http) has no gRPC port: \(address.port) + \(PeerAddress.grpcOffset) is "
                    + "out of range; specify it as host:port.grpcPort")
        }
        let loop = loops.next()
        return OnLoop(
            ClientChannel(
                host: address.host, port: address.grpcPort, loop: loop, silence: silence, tls: tls),
            on: loop)
    }
}
