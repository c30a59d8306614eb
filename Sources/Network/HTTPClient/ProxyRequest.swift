package import Bytes
package import HTTPServer
import Sockets

/// Relays a client's request to one upstream server, with back-pressure in both directions.
///
/// The client's body is not read until the upstream server is ready for it. Until then (see
/// ``hasReadBody``) the caller can retry on another server with a new instance.
///
/// Confined to the event loop of its exchange.
package final class ProxyRequest {
    /// The reason why there is no response to relay.
    package enum Failure {
        /// The request to the upstream server failed.
        case upstream(ClientError)
        /// The client's body was incomplete, malformed or too large.
        case clientBody(BodyError)
    }

    private enum State {
        case awaitingHead((ResponseHead) -> Void)
        case collecting(ResponseHead, (ClientResponse) -> Void)
        case streaming(ResponseStream)
        case idle
    }

    /// The maximum size of a response body that ``collect(_:then:)`` accepts.
    package static let collectLimit: UInt64 = 64 << 10
    /// The maximum size of a discarded response body that is read in order to reuse the connection.
    private static let drainLimit: UInt64 = 16 << 10
    /// The lowercased headers that are never relayed, because they are hop-by-hop or set by each
    /// server.
    package static let localHeaders = Set(HTTPRequest.proxyHeaders.map(\.description)).union([
        "connection", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding",
        "upgrade", "host", "content-length", "expect", "date", "server",
        "\(IdentityHeader.expected)",
        "\(IdentityHeader.accepted)", "\(IdentityHeader.refused)",
    ])

    private let exchange: Exchange
    private let bodyLimit: UInt64
    private let expectsContinue: Bool
    private var state = State.idle
    private var onFailure: ((Failure) -> Void)?
    private var call: ClientCall?
    private var feed: BodyFeed?
    private var isHead = false
    private var isReadyForBody = false
    private var collected = ByteBuffer()

    /// Creates a proxy for the request of `exchange`.
    ///
    /// - Parameters:
    ///   - exchange: The client's exchange.
    ///   - bodyLimit: The maximum size of the client's body.
    ///   - expectsContinue: Whether the body waits for `100 Continue`, rather than only for a connection.
    package init(_ exchange: Exchange, bodyLimit: UInt64 = 0, expectsContinue: Bool = false) {
        self.exchange = exchange
        self.bodyLimit = bodyLimit
        self.expectsContinue = expectsContinue
    }

    /// Whether reading the client's body has begun, which rules out a retry.
    package var hasReadBody: Bool { feed != nil }

    /// Sends `request` to the upstream server, and calls `onHead` with the response's status and
    /// headers.
    ///
    /// If `request.body` is `.pushed`, the client's body is relayed as the body of the request.
    ///
    /// `onHead` must call ``collect(_:then:)``, ``stream(_:)`` or ``discard(_:)`` before it
    /// returns. `onFailure` is called at most once, possibly before this method returns. It is
    /// never called after `stream` or `discard`.
    package func send(
        _ request: ClientRequest, over client: HTTPClient,
        onHead: @escaping (ResponseHead) -> Void, onFailure: @escaping (Failure) -> Void
    ) {
        state = .awaitingHead(onHead)
        self.onFailure = onFailure
        isHead = request.isHead
        var request = request
        if case .pushed = request.body { request.isForClient = true }
        call = client.open(request, on: exchange.loop, receiver: self)
        readBodyIfReady()
    }

    /// Cancels the request unless a response has arrived or reading the client's body has begun.
    ///
    /// Returns whether the request was cancelled. Neither `onHead` nor `onFailure` is called in
    /// that case.
    package func cancelIfPending() -> Bool {
        guard case .awaitingHead = state, !hasReadBody else { return false }
        finish()
        call?.cancel()
        return true
    }

    /// Reads the whole response into memory.
    package func collect(_ head: ResponseHead, then completion: @escaping (ClientResponse) -> Void)
    {
        state = .collecting(head, completion)
    }

    /// Returns a body that relays the response at the speed of the client.
    ///
    /// A later upstream failure aborts the client's connection.
    package func stream(_ head: ResponseHead) -> ResponseBody {
        finish()
        if isHead { return head.contentLength.map { .omitted(length: $0) } ?? .none }
        if head.status == 304 || head.status == 204 { return .none }
        if head.contentLength == 0 { return .empty }
        let stream = ResponseStream()
        stream.follow(call)
        state = .streaming(stream)
        return .stream(length: head.contentLength, source: stream)
    }

    /// Drops the response.
    package func discard(_ head: ResponseHead) {
        finish()
        let isShort = (head.contentLength ?? .max) <= Self.drainLimit
        if isShort { call?.abandon() } else { call?.cancel() }
        feed?.resume()
    }

    private func readBodyIfReady() {
        guard isReadyForBody, feed == nil, let call, !call.isOver else { return }
        let feed = BodyFeed(call, exchange) { [weak self] error in self?.abort(.clientBody(error)) }
        self.feed = feed
        call.awaitsClient = true
        exchange.readBody(limit: bodyLimit, into: feed)
    }

    private func abort(_ failure: Failure) {
        let onFailure = onFailure
        finish()
        call?.cancel()
        onFailure?(failure)
        // The rest of the body must be drained, or a client that is still sending never sees the response.
        feed?.resume()
    }

    /// Releases the caller's closures, which usually retain this object.
    private func finish() {
        state = .idle
        onFailure = nil
    }
}

extension ProxyRequest: ResponseReceiver {
    package func canTakeMore() {
        if let feed { return feed.resume() }
        if !expectsContinue { isReadyForBody = true }
        readBodyIfReady()
    }

    package func receivedContinue() {
        if expectsContinue { isReadyForBody = true }
        readBodyIfReady()
    }

    package func begin(_ head: ResponseHead) {
        if case .awaitingHead(let onHead) = state { onHead(head) }
    }

    package func receive(_ piece: ByteBuffer) {
        switch state {
        case .streaming(let stream): stream.receive(piece)
        case .collecting:
            guard UInt64(collected.readableBytes + piece.readableBytes) <= Self.collectLimit else {
                return abort(.upstream(.tooLarge(call?.address ?? "", limit: Self.collectLimit)))
            }
            collected.writeImmutableBuffer(piece)
        case .awaitingHead, .idle: break
        }
    }

    package func end() {
        switch state {
        case .streaming(let stream): stream.end()
        case .collecting(let head, let completion):
            finish()
            completion(ClientResponse(head: head, body: collected))
            feed?.resume()
        case .awaitingHead, .idle: break
        }
    }

    package func failed(_ error: ClientError) {
        if case .streaming(let stream) = state { return stream.fail(error) }
        abort(.upstream(error))
    }
}
