import Bytes
import HTTPClient
import HTTPServer
import Model
import Needles
import Shards
import Replication
import Sockets
import ReplicaControl

extension WriteHandler {
    /// Forwards an upload whose volume is absent or stale on this server, without buffering its body.
    ///
    /// A request that was already forwarded is refused, unless the volume has just moved away.
    func forwardWrite(_ request: HTTPRequest, _ exchange: Exchange, _ volume: VolumeID) {
        var missing = "volume \(volume) not found on \(url)"
        if case .outOfReach(let reason) = store.lookup(volume) { missing += ": \(reason)" }
        if path.unconverted.host.hasShards(of: volume) {
            missing =
                "volume \(volume) is read only: it is in SeaweedFS's shards; to convert it, run: "
                + "weed volume encode \(volume)"
        }
        guard path.forwarder.hasMaster, locationCache.mayForward(request, for: volume) else {
            return respond(exchange, to: request, 500, error: missing)
        }
        locationCache.find(volume, copies: 1, on: exchange.loop) { [missing] result in
            switch result {
            case .failure(let error):
                self.respond(
                    exchange, to: request, 500, error: error.message(for: volume, copies: 1))
            case .success(let locations) where locations.isEmpty:
                self.respond(exchange, to: request, 500, error: missing)
            case .success(let locations):
                self.proxyWrite(request, exchange, volume, to: locations.shuffled()[...])
            }
        }
    }

    /// Forwards an upload if other members may go on without the local replica; returns whether it did.
    func forwardPastUnwritable(_ volume: Volume, _ request: HTTPRequest, _ exchange: Exchange)
        -> Bool
    {
        guard Forwarding.hops(in: request.query) < Forwarding.hopLimit else { return false }
        let others = replicas.withdraw(volume)
        guard !others.isEmpty else { return false }
        proxyWrite(request, exchange, volume.id, to: others.shuffled()[...])
        return true
    }

    /// Relays an upload to the first of `locations` that accepts a connection.
    private func proxyWrite(
        _ request: HTTPRequest, _ exchange: Exchange, _ volume: VolumeID,
        to locations: ArraySlice<String>, lastError: String = ""
    ) {
        let fail = { [self] (text: String) in
            counters.count(counters.failures)
            respond(exchange, to: request, 500, error: text)
        }
        guard let location = locations.first else {
            return fail("no replica of volume \(volume) accepted the write: \(lastError)")
        }
        var headers = Forwarding.headers(of: request)
        headers.append(
            request.isChunked
                ? (name: "Transfer-Encoding", value: "chunked")
                : (name: "Content-Length", value: "\(request.contentLength ?? 0)"))
        // SeaweedFS accepts a body without a type only in a PUT.
        let isPut = request.method == .put || (request.header("content-type") ?? "").isEmpty
        let head = ClientRequest.head(
            isPut ? "PUT" : "POST", Forwarding.path(of: request), to: location,
            headers: headers)
        var message = ClientRequest(
            address: location, head: head, body: .pushed(isChunked: request.isChunked))
        message.timeout = Forwarding.timeout
        let proxy = ProxyRequest(
            exchange, bodyLimit: configuration.fileSizeLimit + UploadContext.envelopeLimit)
        proxy.send(message, over: path.peers.http) { head in
            proxy.collect(head) { self.relay($0, exchange, request) }
        } onFailure: { [self] failure in
            switch failure {
            case .clientBody(let error):
                guard error.canRespond else { return }
                respond(exchange, to: request, error.status, error: error.description)
            case .upstream(.tooLarge):
                fail("response from a replica of volume \(volume) is too large")
            case .upstream(let error) where error.isOverload && locations.count == 1:
                respond(exchange, to: request, 503, error: error.description, retryAfter: 1)
            case .upstream(let error):
                locationCache.invalidate(volume)
                guard error.isBeforeSending, !proxy.hasReadBody else {
                    return fail(error.description)
                }
                proxyWrite(
                    request, exchange, volume, to: locations.dropFirst(),
                    lastError: error.description)
            }
        }
    }

    /// Forwards a delete whose volume is not on this server.
    func forwardDelete(_ request: HTTPRequest, _ exchange: Exchange, _ id: FileID) {
        switch store.lookup(id.volume) {
        case .opening, .open, .failed:
            return deleted(request, exchange, .failure(path.forwarder.absence(of: id.volume)))
        case .absent, .outOfReach: break
        }
        guard path.forwarder.hasMaster, locationCache.mayForward(request, for: id.volume) else {
            return refuseDelete(request, exchange, id.volume)
        }
        locationCache.find(id.volume, copies: 1, on: exchange.loop) { result in
            switch result {
            case .failure(let error):
                let text = error.message(for: id.volume, copies: 1)
                self.deleted(request, exchange, .failure(.replicas(text)))
            case .success(let locations):
                self.forwardDelete(request, exchange, id, locations.shuffled(), problem: nil)
            }
        }
    }

    /// Responds to a delete that cannot be forwarded.
    ///
    /// Clients take 404 to mean "deleted", so it is sent only if the volume exists nowhere.
    private func refuseDelete(_ request: HTTPRequest, _ exchange: Exchange, _ id: VolumeID) {
        // A replicated delete comes from a server that has the volume, so the volume exists.
        if request.isForOneReplica,
            case .local = path.forwarder.absence(of: id)
        {
            return deleted(request, exchange, .failure(.replicas("volume \(id) is not on \(url)")))
        }
        Task {
            let error = await path.forwarder.confirmedAbsence(of: id)
            exchange.hop { self.deleted(request, exchange, .failure(error)) }
        }
    }

    /// Sends a delete to the first of `locations` that accepts a connection.
    ///
    /// `problem` is the error of the previous attempt.
    private func forwardDelete(
        _ request: HTTPRequest, _ exchange: Exchange, _ id: FileID, _ locations: [String],
        problem: String?
    ) {
        guard let location = locations.first else {
            guard let problem else { return refuseDelete(request, exchange, id.volume) }
            return deleted(request, exchange, .failure(.replicas(problem)))
        }
        let headers = Forwarding.headers(of: request) + [(name: "Content-Length", value: "0")]
        var message = ClientRequest(
            address: location,
            head: ClientRequest.head(
                "DELETE", Forwarding.path(of: request), to: location, headers: headers))
        message.timeout = Forwarding.timeout
        message.isForClient = true
        path.peers.http.send(message, on: exchange.loop) { result in
            switch result {
            case .success(let response): self.relay(response, exchange, request)
            case .failure(let error):
                self.locationCache.invalidate(id.volume)
                guard error.isBeforeSending else {
                    return self.deleted(
                        request, exchange, .failure(.replicas(error.description)))
                }
                self.forwardDelete(
                    request, exchange, id, Array(locations.dropFirst()),
                    problem: error.description)
            }
        }
    }

    /// Relays the response to a forwarded request.
    func relay(_ response: ClientResponse, _ exchange: Exchange, _ request: HTTPRequest) {
        relay(
            response.status, Forwarding.headers(of: response.head), response.body, exchange, request
        )
    }

    /// Relays the error response that ``WritePath`` received when it forwarded a change to another
    /// server.
    func relay(_ response: ChangeError.Response, _ exchange: Exchange, _ request: HTTPRequest) {
        relay(
            response.status, response.headers, ByteBuffer(bytes: response.body), exchange, request)
    }

    private func relay(
        _ status: Int, _ relayed: [(name: String, value: String)], _ body: ByteBuffer,
        _ exchange: Exchange, _ request: HTTPRequest
    ) {
        exchange.respond(HTTPStatus(status), body: body.readableBytes > 0 ? .bytes(body) : .empty) {
            addCommonHeaders(&$0, for: request)
            for (name, value) in relayed { $0.add(name: name, value) }
        }
    }
}
