public import Bytes
public import HTTPServer
import Sockets

/// An HTTP request in flight, including its retry and redirects; confined to its event loop.
public final class ClientCall: BodySink {
    /// `host:port` of the server.
    public var address: String { request.address }
    private(set) var request: ClientRequest
    private let loop: Loop
    private var receiver: (any ResponseReceiver)?
    private var connection: ClientConnection?
    private var deadline: ContinuousClock.Instant
    /// The body pieces that were pushed before a connection was available.
    private var early: [ByteBuffer] = []
    private var hasEnded = false
    private var isPaused = false
    private var isPulling = false
    /// Whether the rest of the body comes from a client, whose own timeout limits the wait for it.
    var awaitsClient = false
    /// The request to send next, if the current response is a redirect.
    private var redirect: ClientRequest?
    /// Whether this is the retry after a reused connection turned out to be closed.
    private(set) var isSecondTry = false

    init(_ request: ClientRequest, receiver: any ResponseReceiver, loop: Loop) {
        self.request = request
        self.receiver = receiver
        self.loop = loop
        deadline = loop.now + request.timeout
    }

    /// Whether the call has ended, so that its ``ResponseReceiver`` gets no more callbacks.
    public var isOver: Bool { receiver == nil }

    /// Whether the call may use a pooled connection that has been idle for a long time.
    ///
    /// The server may close an idle connection at any moment, so only a call that can still be
    /// retried may take that risk.
    var mayReuse: Bool { request.isRepeatable && !isSecondTry }

    /// Cancels the call and closes its connection, without notifying the receiver.
    public func cancel() {
        receiver = nil
        stopSource()
        let connection = connection
        self.connection = nil
        connection?.close()
    }

    /// Detaches the receiver, but drains the response so that the connection can be reused.
    public func abandon() {
        receiver = nil
        stopSource()
    }

    /// Stops reading the response until ``resume()``.
    public func pause() {
        guard !isPaused, let connection else { return }
        isPaused = true
        connection.setReading(false)
    }

    /// Resumes reading the response.
    public func resume() {
        guard isPaused else { return }
        isPaused = false
        touch()
        connection?.setReading(true)
    }

    /// Whether more of the body can be pushed; if not, wait for ``ResponseReceiver/canTakeMore()``.
    public var isWritable: Bool { connection?.isWritable ?? (early.count < ClientCall.earlyLimit) }

    /// The number of body pieces that can be buffered while connecting before ``isWritable`` turns
    /// false.
    private static let earlyLimit = 2

    // MARK: Pushed body

    /// Sends a piece of the body.
    public func receive(_ piece: ByteBuffer) {
        guard !isOver else { return }
        touch()
        guard let connection else { return early.append(piece) }
        send(piece, over: connection)
    }

    /// Ends the request body.
    public func end() {
        guard !isOver else { return }
        hasEnded = true
        awaitsClient = false
        touch()
        if let connection { sendEnd(over: connection) }
    }

    /// Fails the call because its body cannot be completed.
    public func failed(_ error: BodyError) {
        fail(.body(address, reason: error.description))
    }

    private var isChunked: Bool {
        if case .pushed(isChunked: true) = request.body { true } else { false }
    }

    private func send(_ piece: ByteBuffer, over connection: ClientConnection) {
        guard isChunked else { return connection.send(piece) }
        connection.send(ByteBuffer(string: String(piece.readableBytes, radix: 16) + "\r\n"))
        connection.send(piece)
        connection.send(ByteBuffer(staticString: "\r\n"))
    }

    private func sendEnd(over connection: ClientConnection) {
        if isChunked { connection.send(ByteBuffer(staticString: "0\r\n\r\n")) }
    }

    // MARK: Connection callbacks

    /// Whether the whole request was sent.
    var isSent: Bool {
        switch request.body {
        case .none, .bytes: true
        case .source, .pushed: hasEnded
        }
    }

    /// Starts sending the request on `connection`, with `head` in place of its own.
    func attach(_ connection: ClientConnection, head: ByteBuffer) {
        self.connection = connection
        touch()
        connection.send(head)
        switch request.body {
        case .none: break
        case .bytes(let bytes, let tail):
            connection.send(bytes)
            connection.send(tail)
        case .source(let source): pull(source)
        case .pushed:
            let pieces = early
            early = []
            for piece in pieces { send(piece, over: connection) }
            if hasEnded { sendEnd(over: connection) }
            if connection.isWritable { receiver?.canTakeMore() }
        }
    }

    /// Continues sending the body once the socket has drained.
    func becameWritable() {
        touch()
        switch request.body {
        case .source(let source): pull(source)
        case .pushed: receiver?.canTakeMore()
        case .none, .bytes: break
        }
    }

    private func pull(_ source: any BodySource) {
        guard !isPulling, !hasEnded, !isOver, let connection, connection.isWritable else { return }
        isPulling = true
        source.next { [self] result in
            isPulling = false
            guard !isOver else { return }
            switch result {
            case .success(let piece?):
                touch()
                self.connection?.send(piece)
                // Defer the next pull, or a synchronous source would recurse without bound.
                loop.later { self.pull(source) }
            case .success(nil):
                hasEnded = true
                source.finished()
            case .failure(let error):
                let connection = self.connection
                fail(.body(address, reason: "\(error)"))
                connection?.close()
            }
        }
    }

    private func stopSource() {
        guard case .source(let source) = request.body, !hasEnded else { return }
        hasEnded = true
        source.finished()
    }

    /// Restarts the inactivity timeout.
    func touch() { deadline = loop.now + request.timeout }

    /// Returns whether the inactivity timeout has expired.
    func isLate(_ now: ContinuousClock.Instant) -> Bool {
        !isPaused && now > deadline && !(awaitsClient && connection?.isWritable == true)
    }

    func timeOut(after time: Duration) {
        fail(.timedOut(address, seconds: time.components.seconds))
    }

    /// Whether the call waits for its server, and gives up early if that is silent.
    var isWatched: Bool { request.silenceTimeout != nil && !isOver && !isPaused }

    /// Returns how long the call has made no progress.
    func quietTime(_ now: ContinuousClock.Instant) -> Duration {
        now - (deadline - request.timeout)
    }

    /// Fails a call that has not left, because its server is silent.
    func failUnsent() { fail(.connect(address, reason: "it answers no ping")) }

    // MARK: Response

    func receivedContinue() { receiver?.receivedContinue() }

    func begin(_ head: ResponseHead) {
        awaitsClient = false
        do throws(ClientError) {
            redirect = try request.redirected(by: head)
        } catch {
            let connection = connection
            fail(error)
            connection?.close()
            return
        }
        if redirect == nil { receiver?.begin(head) }
    }

    func receiveBody(_ piece: ByteBuffer) {
        if redirect == nil { receiver?.receive(piece) }
    }

    /// Handles the end of a response; returns `true` if the call must run again to follow a
    /// redirect.
    func complete() -> Bool {
        connection = nil
        if let redirect, !isOver {
            request = redirect
            self.redirect = nil
            isSecondTry = false
            return true
        }
        let receiver = receiver
        self.receiver = nil
        stopSource()
        receiver?.end()
        return false
    }

    /// Ends the call, and reports `error` to the receiver.
    func fail(_ error: ClientError) {
        let receiver = receiver
        self.receiver = nil
        connection = nil
        early = []
        stopSource()
        receiver?.failed(error)
    }

    /// Detaches the call from a closed connection so that the pool can retry it.
    func prepareSecondTry() {
        isSecondTry = true
        connection = nil
    }
}
