public import Model
public import RPC
public import Sockets
import Locks
public import ReplicaControl
public import WireMessages

/// A thread-safe pool of gRPC connections to other servers.
///
/// Calls share one connection per address, while each bulk stream gets its own. The next call
/// reopens a lost connection, without backoff. A call to an address with an
/// ``Model/PeerAddress/identity`` has no effect on any other server that answers there.
public final class PeerChannels: Sendable {
    /// The default maximum number of shared connections.
    ///
    /// At the limit, the least recently used idle connection is closed to make room.
    public static let defaultConnectionLimit = 512
    /// The maximum number of concurrent bulk streams.
    public static let streamLimit = 1024

    /// A gRPC address, which is cheaper to hash than to format.
    private struct Key: Hashable {
        let host: String
        let port: Int

        init(_ address: PeerAddress) {
            host = address.host
            port = address.grpcPort
        }
    }

    private struct Shared {
        let channel: OnLoop<ClientChannel>
        var users = 0
        var lastUse: UInt64 = 0
    }

    private struct State {
        var shared: [Key: Shared] = [:]
        var streams: [UInt64: OnLoop<ClientChannel>] = [:]
        var clock: UInt64 = 0
        var isClosed = false
    }

    private let loops: Loops
    private let connectionLimit: Int
    private let silence: KeepaliveSettings
    private let tls: TLSEndpoint
    private let state = Mutex(State())

    /// Creates an empty pool whose connections run on `loops`.
    public convenience init(
        loops: Loops, connectionLimit: Int = PeerChannels.defaultConnectionLimit,
        tls: TLSEndpoint = .grpcClient
    ) {
        self.init(
            loops: loops, connectionLimit: connectionLimit, silence: .standard, tls: tls)
    }

    init(
        loops: Loops, connectionLimit: Int, silence: KeepaliveSettings,
        tls: TLSEndpoint = .grpcClient
    ) {
        self.tls = tls
        self.loops = loops
        self.connectionLimit = connectionLimit
        self.silence = silence
    }

    /// Makes a unary call.
    public func call<Request, Response>(
        _ address: PeerAddress, timeout: Duration, _ method: UnaryMethod<Request, Response>,
        _ request: Request
    ) async throws(PeerError) -> Response {
        try await call(address, timeout: timeout) { try await $0.unary(method, request) }
    }

    /// Makes a unary call without creating a task; `completion` is called once, and must not block.
    package func send<Request, Response>(
        _ address: PeerAddress, timeout: Duration, _ method: UnaryMethod<Request, Response>,
        _ request: Request, completion: @escaping @Sendable (Result<Response, PeerError>) -> Void
    ) {
        let channel: OnLoop<ClientChannel>
        do {
            channel = try acquire(address)
        } catch {
            return completion(.failure(error))
        }
        let client = RPCClient(channel: channel, timeout: timeout, identity: address.identity)
        client.send(method, request) { [self] response in
            state.withLock { $0.shared[Key(address)]?.users -= 1 }
            completion(response.mapError { PeerError($0, from: address) })
        }
    }

    /// Runs `body` with a client on the shared connection; `timeout`, if any, applies to each call.
    ///
    /// A call to an unreachable server fails without a retry. Errors from `body` are converted to a
    /// ``ReplicaControl/PeerError`` that names the address.
    public func call<R: Sendable>(
        _ address: PeerAddress, timeout: Duration?,
        _ body: (RPCClient) async throws -> R
    ) async throws(PeerError) -> R {
        let channel = try acquire(address)
        defer { state.withLock { $0.shared[Key(address)]?.users -= 1 } }
        do {
            return try await body(
                RPCClient(channel: channel, timeout: timeout, identity: address.identity))
        } catch {
            throw PeerError(error, from: address)
        }
    }

    /// Runs `body` with a client on a dedicated connection, so that a bulk stream delays no other
    /// calls.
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
            return try await body(
                RPCClient(channel: channel, timeout: timeout, identity: address.identity))
        } catch {
            throw PeerError(error, from: address)
        }
    }

    /// Closes every connection, failing current and future calls.
    public func close() async {
        let channels = state.withLock { state in
            state.isClosed = true
            defer {
                state.shared = [:]
                state.streams = [:]
            }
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
            try state.withLock { $0.shared[Key(address)] == nil }
            ? makeChannel(address) : nil
        let (channel, evictedChannel) = state.withLock { state in
            use(address, made, &state)
        }
        evictedChannel?.run { $0.close() }
        guard let channel else {
            throw PeerError(
                .unreachable,
                "\(address): no connection: this server is stopping, or has "
                    + "\(connectionLimit) connections in use")
        }
        return channel
    }

    /// Acquires the shared channel to `address`, adding `made` to the pool if there is none yet.
    ///
    /// Also returns the channel that was evicted to make room, if any, for the caller to close.
    private func use(
        _ address: PeerAddress, _ made: OnLoop<ClientChannel>?, _ state: inout State
    ) -> (OnLoop<ClientChannel>?, evictedChannel: OnLoop<ClientChannel>?) {
        guard !state.isClosed else { return (nil, nil) }
        var evictedChannel: OnLoop<ClientChannel>?
        if state.shared[Key(address)] == nil {
            if state.shared.count >= connectionLimit {
                let unused = state.shared.filter { $0.value.users == 0 }
                guard let oldest = unused.min(by: { $0.value.lastUse < $1.value.lastUse }) else {
                    return (nil, nil)
                }
                evictedChannel = state.shared.removeValue(forKey: oldest.key)?.channel
            }
            state.shared[Key(address)] = made.map { Shared(channel: $0) }
        }
        state.clock += 1
        state.shared[Key(address)]?.users += 1
        state.shared[Key(address)]?.lastUse = state.clock
        return (state.shared[Key(address)]?.channel, evictedChannel)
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
            ClientChannel(to: address, loop: loop, silence: silence, tls: tls), on: loop)
    }
}
