import HTTPClient
import HTTPServer
import Bytes
import Raft
import Synchronization

/// One request on its way to the leader; the answer goes to the client as it comes, as fast as the
/// client takes it.
///
/// A body is taken from the client when the leader is ready for it: until then the request can go to
/// another master.
///
/// Confined to its event loop.
final class PassedRequest: AnswerReceiver {
    /// Headers that belong to one connection, or that each server writes itself.
    private static let own: Set<String> = [
        "connection", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding",
        "upgrade", "host", "content-length", "expect", "date", "server", "x-weed-not-leader",
    ]
    /// Bytes of an answer that is sent in one piece.
    private static let collectedBytes: UInt64 = 64 << 10

    private let handler: MasterHandler
    private let request: HTTPRequest
    private let exchange: Exchange
    private let leader: String
    /// Whether it does no harm to carry it out twice.
    private let isRepeatable: Bool
    /// Called when there is no answer of a leader, with whether another one may be asked.
    private let failure: (Reply, _ mayRepeat: Bool) -> Void
    private var call: ClientCall?
    private var feed: BodyFeed?
    /// The head of an answer that is collected.
    private var head: AnswerHead?
    private var collected = ByteBuffer()
    /// Whether an answer is on its way to the client.
    private var hasBegun = false
    private var isRefused = false
    private let body = AnswerStream()

    init(
        _ handler: MasterHandler, _ request: HTTPRequest, _ exchange: Exchange, _ leader: String,
        isRepeatable: Bool, failure: @escaping (Reply, _ mayRepeat: Bool) -> Void
    ) {
        self.handler = handler
        self.request = request
        self.exchange = exchange
        self.leader = leader
        self.isRepeatable = isRepeatable
        self.failure = failure
    }

    func start() {
        var headers = request.headers.filter { !Self.own.contains($0.name.lowercased()) }
        headers.append(("X-Weed-Forwarded", handler.core.nodeName))
        if request.isChunked {
            headers.append(("Transfer-Encoding", "chunked"))
        } else if let length = request.contentLength {
            headers.append(("Content-Length", "\(length)"))
        }
        if request.hasBody { headers.append(("Expect", "100-continue")) }
        let path = request.hasQuery ? "\(request.path)?\(request.rawQuery)" : request.path
        var message = ClientRequest(
            address: leader,
            head: ClientRequest.head("\(request.method)", path, to: leader, headers: headers),
            body: request.hasBody ? .pushed(isChunked: request.isChunked) : .none)
        message.isHead = request.method == .head
        message.timeout = MasterHandler.forwardTimeout
        let call = handler.clients.leader.open(message, on: exchange.loop, receiver: self)
        self.call = call
        if isRepeatable, !call.isOver { handler.clients.passed.lane(exchange.loop).add(self) }
    }

    func bodyIsAwaited() {
        guard feed == nil, request.hasBody, let call, !call.isOver else { return }
        let feed = BodyFeed(call, exchange) { [weak self] error in self?.bodyFailed(error) }
        self.feed = feed
        exchange.readBody(limit: MasterHandler.passedBytes, into: feed)
    }

    private func bodyFailed(_ error: BodyError) {
        call?.cancel()
        guard error.canAnswer, !hasBegun, !isRefused else { return }
        isRefused = true
        Reply.error(Int(error.status.code), error.description).send(request, exchange)
    }

    /// Another master leads by now, or none: what has not answered yet may never do.
    func leaderChanged(_ current: String?) {
        guard current != leader, !hasBegun, !isRefused, head == nil, feed == nil else { return }
        isRefused = true
        call?.cancel()
        fail("\(leader) is no longer the leader")
    }

    private func forget() {
        if isRepeatable { handler.clients.passed.lane(exchange.loop).remove(self) }
    }

    // MARK: From the leader

    func begin(_ head: AnswerHead) {
        forget()
        guard !isRefused else { return }
        if head.header("x-weed-not-leader") != nil {
            isRefused = true
            call?.abandon()
            return fail("\(leader) is no longer the leader", wasRefused: true)
        }
        if let length = head.contentLength, length <= Self.collectedBytes, request.method != .head {
            self.head = head
            return
        }
        hasBegun = true
        let body: ResponseBody
        if request.method == .head {
            body = head.contentLength.map { .omitted(length: $0) } ?? .none
        } else if head.status == 304 || head.status == 204 {
            body = .none
        } else {
            self.body.follow(call)
            body = .stream(length: head.contentLength, source: self.body)
        }
        respond(head, body)
    }

    private func respond(_ head: AnswerHead, _ body: ResponseBody) {
        let passed = head.headers.filter { !Self.own.contains($0.name.lowercased()) }
        exchange.respond(HTTPStatus(head.status), body: body) { headers in
            for (name, value) in passed { headers.add(name: name, value) }
        }
    }

    func receive(_ piece: ByteBuffer) {
        if isRefused { return }
        if head != nil { return collected.writeImmutableBuffer(piece) }
        body.receive(piece)
    }

    func canTakeMore() { feed?.resume() }

    func end() {
        if let head, !isRefused {
            hasBegun = true
            let isEmpty = collected.readableBytes == 0
            let hasNone = head.status == 304 || head.status == 204
            return respond(head, hasNone ? .none : isEmpty ? .empty : .bytes(collected))
        }
        body.end()
    }

    func failed(_ error: ClientError) {
        guard hasBegun else {
            guard !isRefused else { return }
            isRefused = true
            return fail("the leader \(leader) is not responding: \(error)")
        }
        body.fail(error)
    }

    private func fail(_ text: String, wasRefused: Bool = false) {
        forget()
        feed?.resume()
        var reply = Reply.error(503, text)
        reply.retryAfter = 1
        failure(reply, (isRepeatable || wasRefused) && feed == nil)
    }
}
