import Bytes
import HTTPClient
import HTTPServer
import Model
import Needles
import Replication
import Sockets
import Wire

extension WriteHandler {
    /// Passes a write for a volume that is not here, or old here, on to a server that has it.
    ///
    /// What another server passed on already is not passed on again, unless the volume has just left.
    func forwardWrite(_ request: HTTPRequest, _ exchange: Exchange, _ volume: VolumeID) {
        var missing = "volume \(volume) not found on \(url)"
        if case .outOfReach(let reason) = store.lookup(volume) { missing += ": \(reason)" }
        guard path.forwarder.hasMaster, locationCache.mayForward(request, for: volume) else {
            return respond(exchange, to: request, 500, error: missing)
        }
        locationCache.find(volume, copies: 1, on: exchange.loop) { [missing] result in
            switch result {
            case .failure(let error):
                self.respond(
                    exchange, to: request, 500, error: error.message(for: volume, copies: 1))
            case .success(let holders) where holders.isEmpty:
                self.respond(exchange, to: request, 500, error: missing)
            case .success(let holders):
                WriteForward(self, request, exchange, volume, holders.shuffled()).tryNext()
            }
        }
    }

    /// Passes a delete for a volume that is not here on to a server that has it.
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
            case .success(let holders):
                self.forwardDelete(request, exchange, id, holders.shuffled(), problem: nil)
            }
        }
    }

    /// Answers a delete that is not passed on; callers take 404 for "deleted".
    private func refuseDelete(_ request: HTTPRequest, _ exchange: Exchange, _ id: VolumeID) {
        // the sender has a replica, so the volume exists whatever the master says
        if request.hasQuery, request.query["type"] == "replicate",
            case .local = path.forwarder.absence(of: id)
        {
            return deleted(request, exchange, .failure(.replicas("volume \(id) is not on \(url)")))
        }
        Task {
            let error = await path.forwarder.confirmedAbsence(of: id)
            exchange.hop { self.deleted(request, exchange, .failure(error)) }
        }
    }

    private func forwardDelete(
        _ request: HTTPRequest, _ exchange: Exchange, _ id: FileID, _ holders: [String],
        problem: String?
    ) {
        guard let holder = holders.first else {
            guard let problem else { return refuseDelete(request, exchange, id.volume) }
            return deleted(request, exchange, .failure(.replicas(problem)))
        }
        let headers = Passing.headers(of: request) + [(name: "Content-Length", value: "0")]
        var message = ClientRequest(
            address: holder,
            head: ClientRequest.head(
                "DELETE", Passing.path(of: request), to: holder, headers: headers))
        message.timeout = Passing.timeout
        path.peers.http.send(message, on: exchange.loop) { result in
            switch result {
            case .success(let answer): self.relay(answer, exchange, request)
            case .failure(let error):
                self.locationCache.doubt(id.volume)
                guard error.isBeforeSending else {
                    return self.deleted(
                        request, exchange, .failure(.replicas(error.description)))
                }
                self.forwardDelete(
                    request, exchange, id, Array(holders.dropFirst()),
                    problem: error.description)
            }
        }
    }

    /// Relays the response to a forwarded request.
    func relay(_ response: ClientAnswer, _ exchange: Exchange, _ request: HTTPRequest) {
        relay(response.status, Passing.headers(of: response.head), response.body, exchange, request)
    }

    /// Relays the error response to a change that the write path forwarded.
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

extension HTTPRequest {
    /// Whether another server sent it here on behalf of a client: then it is answered from what is
    /// here, so that no request goes round in circles.
    var isFromServer: Bool {
        guard hasQuery else { return false }
        let query = query
        return query["type"] == "replicate" || query["proxied"] == "true"
    }
}

extension LocationCache {
    /// Whether a request for a volume that is not here may go to another server.
    ///
    /// What another server sent goes on only if the volume has just left, which that one may not know.
    func mayForward(_ request: HTTPRequest, for volume: VolumeID) -> Bool {
        !request.isFromServer
            || hasLeft(volume) && Passing.hops(in: request.query) < Passing.hopLimit
    }
}

/// What of a request or an answer is passed on.
enum Passing {
    /// The parameter that each forwarding server adds, in every release.
    static let mark = "proxied=true"
    /// How often a request is forwarded at most, so that stale locations cannot make it circle.
    static let hopLimit = 4
    /// How long a server may be silent over a forwarded change: it may wait for a replica, then for a
    /// new epoch.
    static let timeout = CopyMessage.timeout + ReplicaHost.changeTimeout + .seconds(2)

    /// How many servers have forwarded a request.
    static func hops(in query: Query) -> Int { query.items.count { $0 == ("proxied", "true") } }

    /// Headers that belong to one connection, or that each server writes itself.
    private static let own: Set<String> = [
        "connection", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding",
        "upgrade", "host", "content-length", "expect", "date", "server",
        "access-control-allow-origin", "access-control-allow-credentials",
    ]

    /// The headers of a request for the next server.
    static func headers(of request: HTTPRequest) -> [(name: String, value: String)] {
        request.headers.filter { !own.contains($0.name.lowercased()) }
    }

    /// The headers of an answer for the client.
    static func headers(of head: AnswerHead) -> [(name: String, value: String)] {
        head.headers.filter { !own.contains($0.name.lowercased()) }
    }

    /// Path and query with the mark that the request was passed on.
    static func path(of request: HTTPRequest) -> String {
        request.hasQuery ? "\(request.path)?\(request.rawQuery)&\(mark)" : "\(request.path)?\(mark)"
    }
}

/// One write passed on, its body as it arrives.
///
/// Confined to its event loop. The next holder is tried as long as nothing of the body was read.
private final class WriteForward: AnswerReceiver {
    private let handler: WriteHandler
    private let request: HTTPRequest
    private let exchange: Exchange
    private let volume: VolumeID
    private var holders: [String]
    private var call: ClientCall?
    /// From the moment on when the client's body is read.
    private var feed: BodyFeed?
    private var isDone = false
    private var head: AnswerHead?
    private var answer = ByteBuffer()

    /// Bytes of an answer that are passed on.
    private static let answerLimit = 64 << 10

    init(
        _ handler: WriteHandler, _ request: HTTPRequest, _ exchange: Exchange,
        _ volume: VolumeID, _ holders: [String]
    ) {
        self.handler = handler
        self.request = request
        self.exchange = exchange
        self.volume = volume
        self.holders = holders
    }

    func tryNext(after problem: String = "") {
        guard !holders.isEmpty else {
            return fail("no replica of volume \(volume) accepted the write: \(problem)")
        }
        let holder = holders.removeFirst()
        var headers = Passing.headers(of: request)
        let isChunked = request.isChunked
        headers.append(
            isChunked
                ? (name: "Transfer-Encoding", value: "chunked")
                : (name: "Content-Length", value: "\(request.contentLength ?? 0)"))
        var message = ClientRequest(
            address: holder,
            head: ClientRequest.head(
                request.method == .put ? "PUT" : "POST", Passing.path(of: request), to: holder,
                headers: headers), body: .pushed(isChunked: isChunked))
        message.timeout = Passing.timeout
        call = handler.path.peers.http.open(message, on: exchange.loop, receiver: self)
    }

    private func fail(_ text: String) {
        guard !isDone else { return }
        isDone = true
        handler.counters.count(handler.counters.failures)
        handler.respond(exchange, to: request, 500, error: text)
        feed?.resume()
    }

    private func bodyFailed(_ error: BodyError) {
        guard !isDone else { return }
        isDone = true
        call?.cancel()
        if error.canAnswer {
            handler.respond(exchange, to: request, error.status, error: error.description)
        }
    }

    // MARK: From the holder

    func canTakeMore() {
        if let feed { return feed.resume() }
        guard let call else { return }
        let feed = BodyFeed(call, exchange) { [weak self] error in self?.bodyFailed(error) }
        self.feed = feed
        let limit = handler.configuration.fileSizeLimit + UploadContext.envelopeLimit
        exchange.readBody(limit: limit, into: feed)
    }

    func begin(_ head: AnswerHead) { self.head = head }

    func receive(_ piece: ByteBuffer) {
        guard answer.readableBytes + piece.readableBytes <= WriteForward.answerLimit else {
            call?.cancel()
            return fail("response from a replica of volume \(volume) is too large")
        }
        answer.writeImmutableBuffer(piece)
    }

    func failed(_ error: ClientError) {
        handler.locationCache.doubt(volume)
        guard error.isBeforeSending, feed == nil else { return fail(error.description) }
        tryNext(after: error.description)
    }

    func end() {
        guard !isDone, let head else { return }
        isDone = true
        handler.relay(ClientAnswer(head: head, body: answer), exchange, request)
        feed?.resume()
    }
}
