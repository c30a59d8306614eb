import Bytes
import HTTPServer

/// Relays an upstream response body to a client, reading only as fast as the client does.
///
/// Confined to its event loop.
final class ResponseStream: BodySource {
    private var call: ClientCall?
    private var waiting: [ByteBuffer] = []
    private var wanted: ((Result<ByteBuffer?, any Error>) -> Void)?
    private var hasEnded = false
    private var failure: ClientError?

    /// Attaches the upstream call, and pauses it until a piece is requested.
    func follow(_ call: ClientCall?) {
        self.call = call
        call?.pause()
    }

    // MARK: From the upstream server

    /// Passes a piece of the body to the pending ``next(_:)``, or buffers it if there is none.
    func receive(_ piece: ByteBuffer) {
        guard wanted != nil else { return waiting.append(piece) }
        call?.pause()
        give(.success(piece))
    }

    func end() {
        hasEnded = true
        give(.success(nil))
    }

    func fail(_ error: ClientError) {
        failure = error
        give(.failure(error))
    }

    /// Completes the pending ``next(_:)``, if any.
    private func give(_ result: Result<ByteBuffer?, any Error>) {
        let then = wanted
        wanted = nil
        then?(result)
    }

    // MARK: To the client

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        if !waiting.isEmpty { return then(.success(waiting.removeFirst())) }
        if let failure { return then(.failure(failure)) }
        if hasEnded { return then(.success(nil)) }
        wanted = then
        call?.resume()
    }

    /// Cancels the upstream call if its response is incomplete.
    func finished() {
        guard !hasEnded else { return }
        call?.cancel()
        give(.failure(ClientError.cancelled(call?.address ?? "")))
    }
}

/// Relays a client's request body to an upstream call, pausing while that call is not writable.
///
/// Confined to its event loop.
final class BodyFeed: BodySink {
    private let call: ClientCall
    private let exchange: Exchange
    private let broken: (BodyError) -> Void
    private var isPaused = false

    /// Creates a feed; `broken` is called if reading the client's body fails.
    init(_ call: ClientCall, _ exchange: Exchange, broken: @escaping (BodyError) -> Void) {
        self.call = call
        self.exchange = exchange
        self.broken = broken
    }

    func receive(_ piece: ByteBuffer) {
        call.receive(piece)
        guard !call.isOver, !call.isWritable, !isPaused else { return }
        isPaused = true
        exchange.pauseReading()
    }

    func end() { call.end() }

    func failed(_ error: BodyError) { broken(error) }

    /// Resumes reading the client's body.
    func resume() {
        guard isPaused else { return }
        isPaused = false
        exchange.resumeReading()
    }
}
