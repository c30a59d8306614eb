import Bytes
import HTTPClient
import HTTPServer

/// The body of a client's request on its way to a volume server, whose answer is collected.
///
/// The body is asked for when there is a connection to the server. Confined to its event loop.
final class Submission: AnswerReceiver {
    /// How long nothing may move before the volume server counts as gone.
    private static let timeout = Duration.seconds(60)
    /// Bytes of the volume server's answer.
    private static let answerBytes = 64 << 10

    /// Why there is no answer.
    enum Failure: Error {
        case server(ClientError)
        case body(BodyError)
    }

    private let exchange: Exchange
    private let limit: UInt64
    private var call: ClientCall?
    private var feed: BodyFeed?
    private var isAwaited = false
    private var head: AnswerHead?
    private var answer = ByteBuffer()
    private var completion: ((Result<ClientAnswer, Failure>) -> Void)?

    private init(
        _ exchange: Exchange, limit: UInt64,
        _ completion: @escaping (Result<ClientAnswer, Failure>) -> Void
    ) {
        self.exchange = exchange
        self.limit = limit
        self.completion = completion
    }

    /// Passes the body of `exchange` on, at most `limit` bytes, behind a head that says how it is framed.
    ///
    /// `completion` is called once, on the exchange's event loop, unless the client goes away first.
    static func send(
        _ exchange: Exchange, limit: UInt64, to address: String, head: ByteBuffer, isChunked: Bool,
        over client: HTTPClient, completion: @escaping (Result<ClientAnswer, Failure>) -> Void
    ) {
        let submission = Submission(exchange, limit: limit, completion)
        var request = ClientRequest(
            address: address, head: head, body: .pushed(isChunked: isChunked))
        request.timeout = timeout
        submission.call = client.open(request, on: exchange.loop, receiver: submission)
        submission.startBody()
    }

    // MARK: Body, from the client

    func canTakeMore() {
        isAwaited = true
        if let feed { feed.resume() } else { startBody() }
    }

    private func startBody() {
        guard isAwaited, feed == nil, let call, !call.isOver else { return }
        let feed = BodyFeed(call, exchange) { [weak self] error in
            guard let self else { return }
            self.call?.cancel()
            finish(.failure(.body(error)))
        }
        self.feed = feed
        exchange.readBody(limit: limit, into: feed)
    }

    // MARK: Answer, from the volume server

    func begin(_ head: AnswerHead) { self.head = head }

    func receive(_ piece: ByteBuffer) {
        guard answer.readableBytes + piece.readableBytes <= Submission.answerBytes else {
            call?.cancel()
            let limit = UInt64(Submission.answerBytes)
            return finish(.failure(.server(.tooLarge(call?.address ?? "", limit: limit))))
        }
        answer.writeImmutableBuffer(piece)
    }

    func end() {
        guard let head else { return }
        finish(.success(ClientAnswer(head: head, body: answer)))
    }

    func failed(_ error: ClientError) { finish(.failure(.server(error))) }

    private func finish(_ result: Result<ClientAnswer, Failure>) {
        let completion = completion
        self.completion = nil
        feed?.resume()
        completion?(result)
    }
}

extension ClientError {
    /// What happened, when the server is a volume server.
    var ofVolumeServer: String {
        switch self {
        case .address(let address): "volume server \(address) cannot be reached: not host:port"
        case .timedOut(let address, _): "request to volume server \(address) timed out"
        default: "volume server \(self)"
        }
    }
}
