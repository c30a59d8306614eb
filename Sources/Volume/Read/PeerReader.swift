import Access
import Bytes
import HTTPClient
import HTTPServer
import Metrics
import Model
import Needles
import Platform
import Replication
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
    let slowPeers = SlowPeers()
    /// Whether deleted chunks are read too.
    var includesDeleted = false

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
        let candidates = skipsSlowPeers ? slowPeers.others(of: locations) : locations
        failover.send(to: candidates[...])
    }

    /// Returns a token for reading a chunk from a peer, or `nil` if there is no signing key.
    func token(_ chunk: FileID) -> String? {
        access.policy.readTokens.sign(chunk.description, for: .server)
    }

    /// Calls `then` with the addresses of `peers`, or with none if their lookup fails.
    func locate(
        _ peers: ReadDetour.Peers, of volume: VolumeID, on loop: Loop,
        then: @escaping ([String]) -> Void
    ) {
        switch peers {
        case .known(let addresses): then(addresses)
        case .lookedUp:
            locationCache.find(volume, copies: 1, on: loop) { then((try? $0.get()) ?? []) }
        }
    }

    func open(_ chunk: FileID, on loop: Loop, then: @escaping ChunkCompletion) {
        locationCache.find(chunk.volume, copies: 1, on: loop) { result in
            switch result {
            case .success(let locations) where locations.isEmpty:
                then(.failure(ChunkError(status: 404, fileID: chunk)))
            case .success(let locations):
                then(.success(RemoteChunk(ChunkServers(locations, for: chunk, self, on: loop))))
            case .failure(let error):
                let reason = error.message(for: chunk.volume, copies: 1)
                then(.failure(ChunkError(status: 503, fileID: chunk, reason: reason)))
            }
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
    /// Whether a server that is slow to respond is skipped and recorded in ``SlowPeers``.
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
        message.isHead = isHead
        message.isForClient = true
        message.timeout = Self.timeout
        let proxy = ProxyRequest(exchange)
        var deadline: LoopTimer?
        if skipsSlowPeers {
            deadline = exchange.loop.after(SlowPeers.timeout) {
                guard proxy.cancelIfPending() else { return }
                reader.slowPeers.note(location)
                send(to: locations.dropFirst(), after: misses)
            }
        } else if locations.count > 1 {
            message.silenceTimeout = SlowPeers.timeout
        }
        proxy.send(message, over: reader.client) { [deadline] head in
            deadline?.cancel()
            guard ReadMisses.isMiss(head.status) else {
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
