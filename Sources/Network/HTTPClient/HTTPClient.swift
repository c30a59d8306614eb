import Bytes
public import Sockets

/// An HTTP/1.1 client with persistent connections.
///
/// Each event loop has its own connection pool. Requests run on the caller's loop, which avoids
/// thread hops.
public final class HTTPClient: Sendable {
    /// The limits of each event loop's pool.
    public struct Limits: Sendable {
        /// The maximum number of connections to one address.
        public var connections = 128
        /// The maximum number of requests queued for one address; further ones fail immediately.
        public var waiting = 4096
        /// Like ``connections``, for the requests that are ``ClientRequest/isForClient``.
        ///
        /// It is high because a slow client keeps its connection for a long time.
        public var clientConnections = 4096
        /// Like ``waiting``, for the requests that are ``ClientRequest/isForClient``.
        public var clientsWaiting = 128
        /// The idle timeout of a connection, which should be shorter than the server's.
        public var idle = Duration.seconds(20)
        /// How long connecting may take.
        public var connect = Duration.seconds(3)
        /// The maximum size of a response's status line and headers.
        public var head = 64 << 10
        /// The maximum size of a response body that is collected in memory.
        public var collected: UInt64 = 1 << 20

        /// The proxy that all connections must go through.
        package var tunnel: Tunnel?

        /// Creates the default limits.
        public init() {}
    }

    private let pools: PerLoop<ClientPool>
    /// The pools of the requests that are made on behalf of clients.
    private let clientPools: PerLoop<ClientPool>
    private let loops: Loops
    private let limits: Limits
    private let dialsAdvertisedAddresses: Bool
    private let silence: SilenceWatch?

    /// Creates a client on `loops`; pass `nil` as `tls` for servers outside the cluster.
    ///
    /// With `dialsAdvertisedAddresses`, a request without a ``ClientRequest/identity`` is meant for
    /// the server that advertises the request's address.
    public convenience init(
        loops: Loops, limits: Limits = Limits(), tls: TLSEndpoint? = .httpClient,
        dialsAdvertisedAddresses: Bool = false
    ) {
        let pings = HTTPClient(
            loops: loops, limits: limits, tls: tls, dialsAdvertisedAddresses: false, silence: nil)
        self.init(
            loops: loops, limits: limits, tls: tls,
            dialsAdvertisedAddresses: dialsAdvertisedAddresses, silence: SilenceWatch(pings: pings))
    }

    private init(
        loops: Loops, limits: Limits, tls: TLSEndpoint?, dialsAdvertisedAddresses: Bool,
        silence: SilenceWatch?
    ) {
        self.silence = silence
        self.dialsAdvertisedAddresses = dialsAdvertisedAddresses
        self.limits = limits
        self.loops = loops
        pools = PerLoop(loops) { ClientPool(loop: $0, limits: limits, tls: tls, silence: silence) }
        clientPools = PerLoop(loops) {
            var own = limits
            own.connections = limits.clientConnections
            own.waiting = limits.clientsWaiting
            return ClientPool(loop: $0, limits: own, tls: tls, silence: silence)
        }
    }

    /// Sends a request, and calls `completion` once on `loop` with the whole response.
    ///
    /// Must be called on `loop`, which must be one of the client's loops.
    public func send(
        _ request: ClientRequest, on loop: Loop,
        completion: @escaping (Result<ClientResponse, ClientError>) -> Void
    ) {
        let collector = Collector(
            address: request.address, limit: limits.collected, completion: completion)
        collector.call = open(request, on: loop, receiver: collector)
    }

    /// Sends a request, and streams the response to `receiver` on `loop`.
    ///
    /// Must be called on `loop`, which must be one of the client's loops.
    @discardableResult
    public func open(
        _ request: ClientRequest, on loop: Loop, receiver: any ResponseReceiver
    ) -> ClientCall {
        var request = request
        if dialsAdvertisedAddresses, request.identity == nil { request.identity = request.address }
        let call = ClientCall(request, receiver: receiver, loop: loop)
        (request.isForClient ? clientPools : pools)[loop].run(call)
        return call
    }

    /// Builds a request by calling `make` on one of the client's loops, sends it, and returns the
    /// whole response.
    public func send(
        _ make: @escaping @Sendable () -> ClientRequest
    ) async throws(ClientError) -> ClientResponse {
        let loop = loops.next()
        let result = await withCheckedContinuation { continuation in
            loop.execute {
                self.send(make(), on: loop) { continuation.resume(returning: $0) }
            }
        }
        return try result.get()
    }

    /// Closes every connection, failing current and future requests.
    public func shutdown() {
        silence?.shutdown()
        for loop in loops.all {
            loop.execute { [pools, clientPools] in
                pools[loop].shutdown()
                clientPools[loop].shutdown()
            }
        }
    }
}

/// Collects a response in memory.
private final class Collector: ResponseReceiver {
    let address: String
    let limit: UInt64
    /// The call releases this receiver when it ends, which breaks the reference cycle.
    var call: ClientCall?
    private var completion: ((Result<ClientResponse, ClientError>) -> Void)?
    private var head: ResponseHead?
    private var body = ByteBuffer()

    init(
        address: String, limit: UInt64,
        completion: @escaping (Result<ClientResponse, ClientError>) -> Void
    ) {
        self.address = address
        self.limit = limit
        self.completion = completion
    }

    func begin(_ head: ResponseHead) { self.head = head }

    func receive(_ piece: ByteBuffer) {
        guard UInt64(body.readableBytes + piece.readableBytes) <= limit else {
            finish(.failure(.tooLarge(address, limit: limit)))
            call?.cancel()
            return
        }
        if body.readableBytes == 0 {
            body = piece
        } else {
            body.writeImmutableBuffer(piece)
        }
    }

    func end() {
        guard let head else { return finish(.failure(.closed(address))) }
        finish(.success(ClientResponse(head: head, body: body)))
    }

    func failed(_ error: ClientError) { finish(.failure(error)) }

    private func finish(_ result: Result<ClientResponse, ClientError>) {
        let completion = completion
        self.completion = nil
        completion?(result)
    }
}
