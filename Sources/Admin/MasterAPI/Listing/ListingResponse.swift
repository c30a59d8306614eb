import Bytes
import HTTPServer
import Master
import RPC
import Sockets
import Locks

/// The HTTP response of a listing: whole if it fits into one piece, and otherwise chunked.
final class ListingResponse: Sendable {
    /// Passes pieces to the connection; confined to its event loop.
    private final class Source: BodySource {
        private let demand: AsyncStream<Void>.Continuation
        /// The connection's request for the next piece, while it waits for one.
        private var wanted: ((Result<ByteBuffer?, any Error>) -> Void)?
        /// What the connection has yet to take: at most the last piece and the end.
        private var pending: [Result<ByteBuffer?, any Error>] = []

        init(demand: AsyncStream<Void>.Continuation) { self.demand = demand }

        /// Hands a piece, the end (`nil`) or an error to the connection, or keeps it until the
        /// connection asks.
        func give(_ result: Result<ByteBuffer?, any Error>) {
            guard let then = wanted.take() else { return pending.append(result) }
            then(result)
        }

        func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
            guard pending.isEmpty else { return then(pending.removeFirst()) }
            wanted = then
            demand.yield()
        }

        func finished() {
            wanted = nil
            demand.finish()
        }
    }

    private let request: HTTPRequest
    private let exchange: Exchange
    private let source: OnLoop<Source>
    /// Yields when the connection can take a piece, and ends when it takes no more.
    private let demands: AsyncStream<Void>
    private let hasSentHead = Atomic(false)
    /// The end of the document, which is sent only once the listing has succeeded.
    private let lastPiece = Mutex(ByteBuffer())

    private init(_ request: HTTPRequest, _ exchange: Exchange) {
        let (demands, demand) = AsyncStream.makeStream(of: Void.self)
        self.request = request
        self.exchange = exchange
        self.demands = demands
        source = OnLoop(Source(demand: demand), on: exchange.loop)
    }

    /// Responds with the JSON that `write` produces; may be called on any thread.
    static func start(
        _ request: HTTPRequest, _ exchange: Exchange, on core: MasterCore, pretty: Bool,
        kind: Listing.Kind = .http, _ write: @escaping @Sendable (JSONStream) async throws -> Void
    ) {
        let response = ListingResponse(request, exchange)
        Task {
            do {
                try await Listing.run(on: core, kind: kind) { listing in
                    let stream = JSONStream(listing, pretty: pretty) { try await response.send($0) }
                    try await write(stream)
                    let piece = stream.takeOutput()
                    response.lastPiece.withLock { $0 = piece }
                }
                response.finish()
            } catch {
                response.fail(error, pretty: pretty, isRepeatable: kind != .result)
            }
        }
    }

    /// Waits until the connection can take a piece, and sends it; the first call also sends the
    /// head.
    private func send(_ piece: ByteBuffer) async throws {
        if !hasSentHead.exchange(true, ordering: .relaxed) {
            source.run { [exchange] in
                Reply(status: 200, contentType: Reply.json)
                    .send(.stream(length: nil, source: $0), to: exchange)
            }
        }
        for await _ in demands { return source.run { $0.give(.success(piece)) } }
        throw CancellationError()
    }

    /// Sends the rest of the document, which is all of it if nothing has been sent yet.
    private func finish() {
        let piece = lastPiece.withLock { $0 }
        guard hasSentHead.load(ordering: .relaxed) else {
            return Reply(status: 200, contentType: Reply.json, body: piece)
                .sendLater(request, exchange)
        }
        source.run {
            $0.give(.success(piece))
            $0.give(.success(nil))
        }
    }

    /// Responds with an error, or closes the connection before the last chunk if that is too late.
    private func fail(_ error: any Error, pretty: Bool, isRepeatable: Bool) {
        if hasSentHead.load(ordering: .relaxed) { return source.run { $0.give(.failure(error)) } }
        if isRepeatable, (error as? ListingError) == .lostLeadership {
            return Reply.lostLeadership(request, pretty: pretty).sendLater(request, exchange)
        }
        let refusal = error as? Refusal ?? Refusal(503, "\(error)")
        refusal.reply(pretty: pretty).sendLater(request, exchange)
    }
}
