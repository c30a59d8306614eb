internal import Bytes
internal import HTTPServer

/// The body of another server's answer as the body of an own one: pieces go on as they come, as fast
/// as they are asked for.
///
/// Confined to its event loop.
final class ResponseStream: BodySource {
    private var call: ClientCall?
    private var waiting: [ByteBuffer] = []
    private var wanted: ((Result<ByteBuffer?, any Error>) -> Void)?
    private var hasEnded = false
    private var failure: ClientError?

    /// The answer is this call's; it is not read further before a piece is asked for.
    func follow(_ call: ClientCall?) {
        self.call = call
        call?.pause()
    }

    // MARK: From the other server

    /// A piece came.
    func receive(_ piece: ByteBuffer) {
        guard wanted != nil else { return waiting.append(piece) }
        call?.pause()
        give(.success(piece))
    }

    /// The answer is complete.
    func end() {
        hasEnded = true
        give(.success(nil))
    }

    /// There is no more of it.
    func fail(_ error: ClientError) {
        failure = error
        give(.failure(error))
    }

    /// Gives something to whoever waits for it.
    private func give(_ result: Result<ByteBuffer?, any Error>) {
        let then = wanted
        wanted = nil
        then?(result)
    }

    // MARK: To the client

    /// The next piece; see ``HTTPServer/BodySource``.
    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        if !waiting.isEmpty { return then(.success(waiting.removeFirst())) }
        if let failure { return then(.failure(failure)) }
        if hasEnded { return then(.success(nil)) }
        wanted = then
        call?.resume()
    }

    /// No more pieces are asked for; see ``HTTPServer/BodySource``.
    func finished() {
        guard !hasEnded else { return }
        call?.cancel()
        give(.failure(ClientError.cancelled(call?.address ?? "")))
    }
}

/// Gives the pieces of a client's body to a call as they come; reading them stops while the other
/// server is slower.
///
/// Confined to its event loop.
final class BodyFeed: BodySink {
    private let call: ClientCall
    private let exchange: Exchange
    private let broken: (BodyError) -> Void
    private var isPaused = false

    /// A feed; `broken` is called when the client's body does not arrive whole.
    init(_ call: ClientCall, _ exchange: Exchange, broken: @escaping (BodyError) -> Void) {
        self.call = call
        self.exchange = exchange
        self.broken = broken
    }

    /// A piece of the client's body.
    func receive(_ piece: ByteBuffer) {
        call.receive(piece)
        guard !call.isOver, !call.isWritable, !isPaused else { return }
        isPaused = true
        exchange.pauseReading()
    }

    /// The client's body is complete.
    func end() { call.end() }

    /// The client's body does not arrive whole.
    func failed(_ error: BodyError) { broken(error) }

    /// Goes on reading.
    func resume() {
        guard isPaused else { return }
        isPaused = false
        exchange.resumeReading()
    }
}
