import BucketMessages
import Bytes
import HTTPServer
import Sockets

/// Keeps the connection of a long copy or completion alive as AWS does; it is confined to its event loop.
///
/// The status 200 goes out early, and blanks follow it. Only a success ends with a whole document,
/// because MinIO's Go library takes any document after that status for one.
final class EarlyResponse: BodySource {
    /// How long a request stays silent, so that nearly all failures still get their own status.
    private static let delay = Duration.seconds(10)
    private static let interval = Duration.seconds(2)

    private struct LateFailure: Error {}

    private let exchange: Exchange
    private var timer: LoopTimer?
    /// Whether the status 200 has gone out.
    private(set) var hasBegun = false
    private var unsent = ByteBuffer()
    /// What follows the unsent bytes once the outcome is known; a failure breaks the connection.
    private var end: Result<ByteBuffer?, any Error>?
    private var waiter: ((Result<ByteBuffer?, any Error>) -> Void)?

    /// Starts the delay; the request's body must have been read.
    init(_ exchange: Exchange, headers: [ObjectHeader]) {
        self.exchange = exchange
        timer = exchange.loop.after(Self.delay) { [self] in begin(headers) }
    }

    private func begin(_ headers: [ObjectHeader]) {
        hasBegun = true
        unsent = ByteBuffer(string: XMLWriter.declaration)
        timer = exchange.loop.every(Self.interval) { [self] in
            if unsent.readableBytes == 0 { send(ByteBuffer(string: " ")) }
        }
        // An error at the end names the id that the head has.
        _ = exchange.fixRequestID()
        exchange.respond(HTTPStatus(200), body: .stream(length: nil, source: self)) {
            $0.add("Content-Type", "application/xml")
            // Without this header, nginx would collect the blanks instead of passing them on.
            $0.add("X-Accel-Buffering", "no")
            for header in headers { $0.add(name: header.name, header.value) }
        }
    }

    /// Ends the early response with the final document, or returns `false` if none has begun.
    func finish(with response: S3Response) -> Bool {
        timer.take()?.cancel()
        guard hasBegun else { return false }
        guard case .bytes(var document) = response.body else {
            preconditionFailure("a copy, a completion and an error each have a document")
        }
        _ = document.readSlice(length: XMLWriter.declaration.utf8.count)
        if response.status == 200 {
            end = .success(nil)
        } else {
            // A proxy that speaks HTTP/1.0 hides the broken connection. The error therefore lacks its
            // end tag, so that no parser accepts it, while a person can still read the reason.
            document = ByteBuffer(bytes: document.readableBytesView.dropLast("</Error>".utf8.count))
            end = .failure(LateFailure())
        }
        send(document)
        return true
    }

    private func send(_ bytes: ByteBuffer) {
        unsent.writeImmutableBuffer(bytes)
        if let waiter = waiter.take() { next(waiter) }
    }

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        if unsent.readableBytes > 0 {
            then(.success(Swift.exchange(&unsent, with: ByteBuffer())))
        } else if let end {
            then(end)
        } else {
            waiter = then
        }
    }

    func finished() {
        timer.take()?.cancel()
        waiter = nil
    }
}
