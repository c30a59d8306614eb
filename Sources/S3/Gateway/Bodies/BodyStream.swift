import Bytes
import HTTPServer

/// The bytes of a request's body as they were sent.
protocol RawBody: AnyObject {
    /// Returns the next piece, which is not empty, or `nil` at the end.
    func next() async throws -> ByteBuffer?
}

extension RawBody {
    /// Replaces a used piece with the next one, and returns whether `pending` has bytes.
    func refill(_ pending: inout ByteBuffer) async throws -> Bool {
        if pending.readableBytes == 0 {
            // A used piece would keep the connection's whole receive buffer during the wait.
            pending = ByteBuffer()
            pending = try await next() ?? ByteBuffer()
        }
        return pending.readableBytes > 0
    }
}

/// Reads a body no faster than its consumer asks for it; it is confined to the request's event loop.
///
/// The connection pushes pieces through `BodySink`, and the consumer pulls them with ``next()``.
final class BodyStream: BodySink, RawBody {
    /// The unread bytes at which the connection pauses.
    private static let bufferLimit = 256 << 10
    /// How much of a refused body is discarded, which is a little more than the largest upload.
    private static let discardLimit = 6 << 30
    private static let discardTime = Duration.seconds(600)

    let exchange: Exchange
    private var pieces: ArraySlice<ByteBuffer> = []
    /// The unread bytes, which decide about pausing while more can arrive.
    private var buffered = 0
    /// Whether the body has been asked for; until then, a client that expects `100 Continue` sends none.
    private var hasBegun = false
    private var isPaused = false
    /// How the body has ended, once it has.
    private var outcome: Result<Void, S3Error>?
    private var waiter: CheckedContinuation<Void, Never>?

    init(_ exchange: Exchange, hasBody: Bool) {
        self.exchange = exchange
        // A small body that came with its head is taken at once, so that the connection need not pause.
        guard hasBody, let body = exchange.takeArrivedBody() else { return }
        pieces = [body]
        hasBegun = true
        outcome = .success(())
    }

    func next() async throws -> ByteBuffer? {
        if !Swift.exchange(&hasBegun, with: true) {
            // The caller limits the body by its announced length.
            if exchange.isConnected {
                exchange.readBody(limit: .max, into: self)
            } else {
                failed(.disconnected)
            }
        }
        // Resuming may deliver pieces at once, so the condition is checked again before waiting.
        while pieces.isEmpty, outcome == nil {
            if Swift.exchange(&isPaused, with: false) {
                exchange.resumeReading()
            } else {
                await withCheckedContinuation {
                    // Entering this call can suspend the task, and so give the connection a turn.
                    if pieces.isEmpty, outcome == nil { waiter = $0 } else { $0.resume() }
                }
            }
        }
        try outcome?.get()
        guard let piece = pieces.first else { return nil }
        // An emptied slice would keep its array, and so all earlier pieces.
        pieces = pieces.count == 1 ? [] : pieces.dropFirst()
        buffered -= piece.readableBytes
        return piece
    }

    /// Lets the sender of a refused body finish, because many read no response before that.
    func discardRest(of request: HTTPRequest, isUrgent: Bool) async {
        let end = ContinuousClock.now + Self.discardTime
        var left = Self.discardLimit
        // A proxy such as Caddy cuts its own client off once it has the response, so that has to wait.
        if !isUrgent, request.hasHeader("x-forwarded-for"), (request.contentLength ?? 0) <= left {
            while left > 0, .now < end, let piece = try? await next() {
                left -= piece.readableBytes
            }
        }
        exchange.discardBody(upTo: max(0, left), for: end - .now)
    }

    // MARK: Calls from the connection

    func receive(_ piece: ByteBuffer) {
        pieces.append(piece)
        buffered += piece.readableBytes
        // A small piece can keep a large receive buffer alive, so their number is limited too.
        if buffered >= Self.bufferLimit || pieces.count >= 8, !Swift.exchange(&isPaused, with: true)
        {
            exchange.pauseReading()
        }
        waiter.take()?.resume()
    }

    func end() {
        outcome = .success(())
        // No more of this body can arrive, so nothing is left to hold back.
        release()
        waiter.take()?.resume()
    }

    func failed(_ error: BodyError) {
        outcome = .failure(
            S3Error(error == .timedOut ? .requestTimeout : .incompleteBody, error.description))
        waiter.take()?.resume()
    }

    /// Lets the connection go on, once nothing more of the body will be read.
    func release() { if Swift.exchange(&isPaused, with: false) { exchange.resumeReading() } }
}
