public import Bytes
public import HTTPServer
internal import Sockets

/// One request under way.
///
/// Confined to its event loop.
public final class ClientCall: BodySink {
    /// `host:port` of the server.
    public var address: String { request.address }
    private(set) var request: ClientRequest
    private let loop: Loop
    private var receiver: (any ResponseReceiver)?
    private var connection: ClientConnection?
    private var deadline: ContinuousClock.Instant
    /// Pieces that came before there was a connection.
    private var early: [ByteBuffer] = []
    private var hasEnded = false
    private var isPaused = false
    private var isPulling = false
    /// Where the answer that comes just now sends us.
    private var redirect: ClientRequest?
    /// Sent once already, over a connection that turned out to be closed.
    private(set) var isSecondTry = false

    init(_ request: ClientRequest, receiver: any ResponseReceiver, loop: Loop) {
        self.request = request
        self.receiver = receiver
        self.loop = loop
        deadline = loop.now + request.timeout
    }

    /// Whether its receiver has heard the last.
    public var isOver: Bool { receiver == nil }

    /// Whether an idle connection may be used: one that the server is just closing would lose a
    /// body that cannot be sent twice.
    var mayReuse: Bool { request.isRepeatable && !isSecondTry }

    /// Gives up: the connection is closed and the receiver hears no more.
    public func cancel() {
        receiver = nil
        stopSource()
        let connection = connection
        self.connection = nil
        connection?.close()
    }

    /// Gives up, but reads the answer to its end so that the connection can serve again.
    public func abandon() {
        receiver = nil
        stopSource()
    }

    /// Stops reading the answer until ``resume()``.
    public func pause() {
        guard !isPaused, let connection else { return }
        isPaused = true
        connection.setReading(false)
    }

    /// Goes on reading the answer.
    public func resume() {
        guard isPaused else { return }
        isPaused = false
        touch()
        connection?.setReading(true)
    }

    /// Whether the server takes more of the body now; ``ResponseReceiver/canTakeMore()`` is called
    /// when it does again.
    public var isWritable: Bool { connection?.isWritable ?? (early.count < ClientCall.earlyLimit) }

    /// Pieces of a pushed body kept until there is a connection.
    private static let earlyLimit = 2

    // MARK: Pushed body

    /// Sends a piece of the body.
    public func receive(_ piece: ByteBuffer) {
        guard !isOver else { return }
        touch()
        guard let connection else { return early.append(piece) }
        send(piece, over: connection)
    }

    /// The body is complete.
    public func end() {
        guard !isOver else { return }
        hasEnded = true
        touch()
        if let connection { sendEnd(over: connection) }
    }

    /// The body will never be complete: the request is given up.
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

    // MARK: For the connection

    /// Whether the whole request was sent.
    var isSent: Bool {
        switch request.body {
        case .none, .bytes: true
        case .source, .pushed: hasEnded
        }
    }

    /// The request goes over a connection.
    func attach(_ connection: ClientConnection) {
        self.connection = connection
        touch()
        connection.send(request.head)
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

    /// The socket takes more.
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
                // in a later turn: a source that has all at hand would else call itself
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

    /// Something moved.
    func touch() { deadline = loop.now + request.timeout }

    /// Whether nothing moved for too long.
    func isLate(_ now: ContinuousClock.Instant) -> Bool { !isPaused && now > deadline }

    /// Nothing moved for too long.
    func timeOut() {
        fail(.timedOut(address, seconds: request.timeout.components.seconds))
    }

    // MARK: The answer

    func bodyIsAwaited() { receiver?.bodyIsAwaited() }

    func begin(_ head: ResponseHead) {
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

    /// The answer is complete; gives whether the request goes on elsewhere.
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

    /// There will be no answer.
    func fail(_ error: ClientError) {
        let receiver = receiver
        self.receiver = nil
        connection = nil
        early = []
        stopSource()
        receiver?.failed(error)
    }

    /// Goes back to the pool after its connection turned out to be closed.
    func prepareSecondTry() {
        isSecondTry = true
        connection = nil
    }
}
