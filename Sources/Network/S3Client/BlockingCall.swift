import Bytes
import HTTPClient
import HTTPServer
import Platform
import Sockets
import Locks

/// One HTTP exchange on an event loop, for which another thread waits.
final class BlockingCall: ResponseReceiver, Sendable {

    struct Response: Sendable {
        let head: ResponseHead
        var body: [UInt8] = []
    }

    /// The smallest limit for a response body, which leaves room for an error document.
    private static let errorBytes = 64 << 10

    private let address: String
    /// The most bytes that the response body may have.
    private let limit: Int
    /// The part of the response that has arrived.
    private let received = Mutex<Response?>(nil)
    private let result = Mutex<Result<Response, ClientError>?>(nil)
    private let call = Mutex<OnLoop<ClientCall>?>(nil)
    private let finished = Semaphore()

    init(to address: String, responseLimit: Int) {
        self.address = address
        limit = max(responseLimit, Self.errorBytes)
    }

    /// Sends a request and waits for the whole response.
    ///
    /// Throws after `timeout` without progress, or once `isCancelled` returns `true`.
    func run(
        head: ByteBuffer, body: [UInt8], after bodyDelay: Duration, timeout: Duration,
        with client: HTTPClient, on loop: Loop,
        isCancelled: () -> Bool
    ) throws(ClientError) -> Response {
        loop.execute { [self] in
            var request = ClientRequest(
                address: address, head: head,
                body: body.isEmpty ? .none : .source(Pieces(body, after: bodyDelay, on: loop)))
            request.timeout = timeout
            let opened = OnLoop(client.open(request, on: loop, receiver: self), on: loop)
            call.withLock { $0 = opened }
        }
        // The loop runs this after it has opened the call. Cancelling a finished call does nothing.
        defer { loop.execute { [self] in call.withLock { $0.take() }?.here.cancel() } }
        while true {
            _ = finished.wait(.milliseconds(200))
            if let result = result.withLock({ $0.take() }) { return try result.get() }
            if isCancelled() { throw .cancelled(address) }
        }
    }

    func begin(_ head: ResponseHead) {
        received.withLock {
            $0 = Response(head: head)
            $0?.body.reserveCapacity(min(limit, Int(clamping: head.contentLength ?? 0)))
        }
    }

    func receive(_ piece: ByteBuffer) {
        guard received.withLock({ $0?.body.count ?? 0 }) + piece.readableBytes <= limit else {
            return failed(.tooLarge(address, limit: UInt64(limit)))
        }
        // Taking the response out of the mutex lets its body grow in place.
        var response = received.withLock { $0.take() }
        unsafe piece.withUnsafeReadableBytes { unsafe response?.body.append(contentsOf: $0) }
        received.withLock { $0 = response }
    }

    func end() {
        finish(received.withLock { $0.take() }.map { .success($0) } ?? .failure(.closed(address)))
    }

    func failed(_ error: ClientError) { finish(.failure(error)) }

    private func finish(_ outcome: Result<Response, ClientError>) {
        result.withLock { $0 = $0 ?? outcome }
        finished.signal()
    }

    /// Sends a body in pieces, each of which restarts the timeout, so that a slow link does not
    /// time out.
    private final class Pieces: BodySource {
        private var rest: ArraySlice<UInt8>
        private var delay: Duration
        private let loop: Loop

        init(_ bytes: [UInt8], after delay: Duration, on loop: Loop) {
            rest = bytes[...]
            self.delay = delay
            self.loop = loop
        }

        func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
            guard delay == .zero else {
                _ = loop.after(exchange(&delay, with: .zero)) { self.next(then) }
                return
            }
            let piece = rest.prefix(256 << 10)
            rest = rest.dropFirst(piece.count)
            var buffer = ByteBuffer(capacity: piece.count)
            unsafe piece.withUnsafeBytes { _ = unsafe buffer.writeBytes($0.bytes) }
            then(.success(piece.isEmpty ? nil : buffer))
        }

        func finished() { rest = [] }
    }
}
