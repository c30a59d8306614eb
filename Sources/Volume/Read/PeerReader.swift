import Access
import Bytes
import HTTPClient
import HTTPServer
import Metrics
import Model
import Needles
import Platform
import Sockets
import Synchronization

/// Reads files, and the chunks that large files are split into, from other volume servers.
struct PeerReader: ChunkFetcher {
    let client: HTTPClient
    let locationCache: LocationCache
    let instruments: Instruments
    let access: AccessControl
    /// The remote chunks that were recently confirmed to exist.
    let seen = RemoteChunkCache()
    let silentPeers = SilentPeers()

    /// Proxies a read to each of `locations` in turn, and calls `otherwise` if none delivers the
    /// file.
    ///
    /// With `skipsSlowPeers`, a server that is slow to respond, or recently was, is skipped. Set it
    /// if the local replica can serve as a fallback. Must be called on the request's event loop.
    func forward(
        _ job: ReadJob, to locations: [String], skipsSlowPeers: Bool = false,
        otherwise: @escaping (ReadMisses) -> Void
    ) {
        instruments.handlers.add("proxyReadRequest")
        let failover = ReadFailover(
            reader: self, request: job.request, exchange: job.exchange, volume: job.fileID.volume,
            skipsSlowPeers: skipsSlowPeers, otherwise: otherwise)
        let candidates = skipsSlowPeers ? silentPeers.others(of: locations) : locations
        failover.send(to: candidates[...])
    }

    /// Returns a token for reading a chunk from a peer, or `nil` if there is no signing key.
    func token(_ chunk: FileID) -> String? {
        access.policy.readTokens.sign(chunk.description, for: .server)
    }

    /// Returns a reader that fetches a chunk from one of the servers in `locations`.
    ///
    /// If every server is unreachable or responds with 503 on the first read, the reader switches
    /// to `fallback`, if given. In other cases in which all servers fail, it asks the master once
    /// for other locations.
    func reader(
        of chunk: FileID, at locations: [String], on loop: Loop, fallback: ChunkOpener? = nil
    ) -> any ContentReader {
        RemoteChunk(
            chunk, locations: locations.shuffled(), self, token: token(chunk), on: loop,
            fallback: fallback)
    }

    func open(
        _ chunk: FileID, on loop: Loop,
        then: @escaping (Result<any ContentReader, any Error>) -> Void
    ) {
        locationCache.find(chunk.volume, copies: 1, on: loop) { result in
            switch result {
            case .success(let locations) where locations.isEmpty:
                then(.failure(ChunkError(status: 404, fileID: chunk)))
            case .success(let locations): then(.success(reader(of: chunk, at: locations, on: loop)))
            case .failure(let error):
                let reason = error.message(for: chunk.volume, copies: 1)
                then(.failure(ChunkError(status: 503, fileID: chunk, reason: reason)))
            }
        }
    }
}

/// A function that opens a chunk and passes the result to a callback, on the event loop.
typealias ChunkOpener = (@escaping (Result<any ContentReader, any Error>) -> Void) -> Void

/// Reads a chunk on another server, a range at a time.
private final class RemoteChunk: ContentReader {
    private let chunk: FileID
    private let reader: PeerReader
    private let token: String?
    private let loop: Loop
    private var locations: [String]
    /// The servers that the reader started with, which are excluded when it asks the master for
    /// more.
    ///
    /// This is `nil` after that request, so that the master is asked only once.
    private var initialLocations: [String]?
    /// An alternative way to open the chunk, used if all servers are unavailable.
    ///
    /// It is discarded as soon as a server responds with a status other than 503.
    private var fallback: ChunkOpener?
    private var replacement: (any ContentReader)?

    init(
        _ chunk: FileID, locations: [String], _ reader: PeerReader, token: String?,
        on loop: Loop,
        fallback: ChunkOpener?
    ) {
        self.chunk = chunk
        self.locations = locations
        initialLocations = locations
        self.reader = reader
        self.token = token
        self.loop = loop
        self.fallback = fallback
    }

    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        if let replacement { return replacement.read(at: offset, count: count, then: then) }
        guard let location = locations.first else {
            return then(.failure(ChunkError(status: 404, fileID: chunk)))
        }
        var headers = [
            (name: "Range", value: "bytes=\(offset)-\(offset + UInt64(max(count, 1)) - 1)")
        ]
        if let token { headers.append((name: "Authorization", value: "Bearer \(token)")) }
        var request = ClientRequest(
            address: location,
            head: ClientRequest.head(
                "GET", "/\(chunk)?proxied=true", to: location, headers: headers))
        (request.timeout, request.isForClient) = (ReplicaUpload.timeout, true)
        reader.client.send(request, on: loop) { [self] result in
            if case .success(let response) = result, response.status != 503 { fallback = nil }
            let error: ChunkError
            switch result {
            case .success(let response) where response.status == 206:
                guard response.body.readableBytes > 0, response.body.readableBytes <= count else {
                    return then(.failure(ContentEndedEarly(offset: offset)))
                }
                return then(.success(response.body))
            case .success(let response):
                error = ChunkError(status: response.status, fileID: chunk)
            case .failure(let fault):
                error = ChunkError(status: 502, fileID: chunk, reason: fault.description)
            }
            // Fail over to the next replica for the rest of the chunk.
            guard locations.count > 1 else {
                return findAnother { isFound in
                    isFound
                        ? self.read(at: offset, count: count, then: then) : then(.failure(error))
                }
            }
            locations.removeFirst()
            read(at: offset, count: count, then: then)
        }
    }

    /// Looks for another source after the last known one has failed.
    private func findAnother(_ then: @escaping (_ isFound: Bool) -> Void) {
        if let fallback = fallback.take() {
            return fallback { [self] result in
                replacement = try? result.get()
                then(replacement != nil)
            }
        }
        guard let tried = initialLocations.take() else { return then(false) }
        reader.locationCache.find(chunk.volume, besides: tried, on: loop) { [self] others in
            if !others.isEmpty { locations = others }
            then(!others.isEmpty)
        }
    }
}

/// Proxies a read to one server after another until one has the file; confined to its event loop.
private struct ReadFailover {
    /// How long a response may make no progress.
    private static let timeout = Duration.seconds(20)

    let reader: PeerReader
    let request: HTTPRequest
    let exchange: Exchange
    let volume: VolumeID
    /// Whether a server that is slow to respond is skipped and recorded in ``SilentPeers``.
    let skipsSlowPeers: Bool
    /// Called if no server delivers the file.
    let otherwise: (ReadMisses) -> Void

    func send(to locations: ArraySlice<String>, after misses: ReadMisses = ReadMisses()) {
        guard let location = locations.first else { return otherwise(misses) }
        let isHead = request.method == .head
        var message = ClientRequest(
            address: location,
            head: ClientRequest.head(
                isHead ? "HEAD" : "GET", Forwarding.path(of: request), to: location,
                headers: Forwarding.headers(of: request) + [("\(Forwarding.relayHeader)", "1")]))
        (message.isHead, message.isForClient) = (isHead, true)
        message.timeout = Self.timeout
        let proxy = ProxyRequest(exchange)
        var deadline: LoopTimer?
        if skipsSlowPeers {
            deadline = exchange.loop.after(SilentPeers.timeout) {
                guard proxy.cancelIfPending() else { return }
                reader.silentPeers.note(location)
                send(to: locations.dropFirst(), after: misses)
            }
        }
        proxy.send(message, over: reader.client) { [deadline] head in
            deadline?.cancel()
            guard head.status == 404 || head.status >= 500 else {
                return relay(head, proxy.stream(head))
            }
            // The server may no longer have the volume.
            if head.status == 503 { reader.locationCache.invalidate(volume) }
            proxy.discard(head)
            send(to: locations.dropFirst(), after: misses.adding(head))
        } onFailure: { [deadline] failure in
            deadline?.cancel()
            var misses = misses.adding(nil)
            if case .upstream(let error) = failure, error.isOverload {
                misses.isTemporary = true
            } else {
                reader.locationCache.invalidate(volume)
            }
            send(to: locations.dropFirst(), after: misses)
        }
    }

    private func relay(_ head: ResponseHead, _ body: ResponseBody) {
        let relayed = Forwarding.headers(of: head)
        let server = head.header("server")
        let origins = head.header("access-control-allow-origin") ?? "*"
        let credentials = head.header("access-control-allow-credentials")
        let exposed = head.header("access-control-expose-headers") ?? CrossOrigin.allHeaders
        exchange.respond(HTTPStatus(head.status), body: body) { headers in
            if let server { headers.add("Server", server) }
            headers.add("Access-Control-Allow-Origin", origins)
            if let credentials { headers.add("Access-Control-Allow-Credentials", credentials) }
            headers.add("Access-Control-Expose-Headers", exposed)
            for (name, value) in relayed { headers.add(name: name, value) }
        }
    }

}
