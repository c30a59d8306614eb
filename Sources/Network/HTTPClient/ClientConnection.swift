import Bytes
import HTTPServer
import Sockets

/// An HTTP/1.1 connection with at most one request in flight, confined to its event loop.
final class ClientConnection: ConnectionEvents {
    let address: String
    /// The time at which the last request completed.
    var idleSince: ContinuousClock.Instant
    private let pool: ClientPool
    private let connection: Connection
    private(set) var isOpen = true
    /// The received bytes that are not parsed yet.
    private var pending = ByteBuffer()
    private(set) var call: ClientCall?
    /// When the server last sent bytes, or was seen to take some.
    private var activeAt: ContinuousClock.Instant?
    /// The bytes that the server had acknowledged at the last look during this call.
    private var acknowledged: UInt64?
    private var head: ResponseHead?
    private var remaining: UInt64 = 0
    private var decoder = ChunkedDecoder()
    private var requests = 0
    private var hasReceivedBytes = false
    /// A request was started and its response is not complete.
    private var isInFlight = false
    private let peer: DialedPeer
    /// Whether the current request asks the server for its identity.
    private var awaitsIdentity = false
    /// Whether the server's name has changed its address since the connection was opened.
    private var hasMoved = false

    init(_ connection: Connection, pool: ClientPool, address: String, host: String) {
        peer = DialedPeer(connection, host: host, name: address)
        self.connection = connection
        self.pool = pool
        self.address = address
        idleSince = pool.loop.now
        connection.events = self
        // After a normal close the kernel keeps sending, so an abandoned write could arrive late
        // and undo a newer one. A reset discards the unsent bytes, even if this process is killed.
        connection.setResetsOnClose(true)
        peer.watchName(on: pool.loop) { [weak self] in
            self?.isInFlight == true
        } moved: { [weak self] in
            self?.moved()
        }
    }

    var isWritable: Bool { isOpen && connection.isWritable }
    var isOutdated: Bool { connection.isOutdated || hasMoved }

    /// Sends a call's request.
    func start(_ call: ClientCall) {
        // The connection may have closed since it was taken from the pool.
        guard isOpen else { return repeatOrFail(call) }
        self.call = call
        requests += 1
        isInFlight = true
        hasReceivedBytes = false
        acknowledged = nil
        head = nil
        let check = call.request.identity.flatMap { peer.header(expecting: $0) }
        awaitsIdentity = check != nil
        let head = check.map { call.request.head(adding: IdentityHeader.expected, $0) }
        call.attach(self, head: head ?? call.request.head)
    }

    func send(_ bytes: ByteBuffer) {
        peer.noteOutput()
        connection.write(bytes)
    }

    func setReading(_ isOn: Bool) {
        guard isOn != connection.isReading else { return }
        connection.isReading = isOn
        // Deliver buffered input without waiting for another socket event.
        if isOn { pool.loop.later { self.advance() } }
    }

    /// Closes the connection, with a TCP reset if a request is in flight.
    func close() {
        isOpen = false
        if !isInFlight { connection.setResetsOnClose(false) }
        connection.close()
    }

    /// Fails the current call if it has timed out, or if its server has moved and is silent here.
    func sweep(_ now: ContinuousClock.Instant) {
        guard let call else { return }
        // A name that stands for any of several servers may change while its server is working.
        let isGone =
            hasMoved && call.request.identity != nil && peer.isQuiet && connection.isReading
        guard isGone || call.isLate(now) else { return }
        abort {
            if isGone { $0.fail(.closed(address)) } else { $0.timeOut(after: $0.request.timeout) }
        }
    }

    /// Closes this connection and the idle ones to its server, and has `fail` end the current call.
    func abort(_ fail: (ClientCall) -> Void) {
        guard let call = call.take() else { return }
        close()
        pool.closeIdle(to: address)
        fail(call)
    }

    /// Returns when the server has last shown that it runs.
    ///
    /// On a slow link, a request can take seconds to leave the kernel, and holds up a ping meanwhile.
    /// The kernel of a frozen server acknowledges bytes too, but only until its buffer is full.
    func lastSignOfLife(_ now: ContinuousClock.Instant) -> ContinuousClock.Instant? {
        guard let call, call.isWatched, call.quietTime(now) >= SilenceWatch.requestWait else {
            return activeAt
        }
        let count = connection.delivery.acknowledged
        if let acknowledged, count > acknowledged { activeAt = now }
        acknowledged = count
        return activeAt
    }

    private func moved() {
        hasMoved = true
        outdated()
    }

    /// Reads the server's answer to the identity check, and returns whether the call goes on.
    private func checkIdentity(_ head: ResponseHead, of call: ClientCall) -> Bool {
        awaitsIdentity = false
        let identity = call.request.identity
        guard let other = head.header(IdentityHeader.refused) else {
            peer.noteAccepted(expecting: identity, statement: head.header(IdentityHeader.accepted))
            return true
        }
        abort {
            $0.fail(
                .connect(address, reason: peer.noteRefused(expecting: identity, statement: other)))
        }
        return false
    }

    // MARK: - Events

    /// The size below which received bytes are copied, so that a small response does not retain the
    /// loop's read buffer.
    private static let copiedBytes = 32 << 10

    func received(_ bytes: ByteBuffer) {
        hasReceivedBytes = true
        activeAt = pool.loop.now
        peer.noteInput()
        if pending.readableBytes > 0 {
            pending.discardReadBytes()
            pending.writeImmutableBuffer(bytes)
        } else if bytes.readableBytes < ClientConnection.copiedBytes {
            pending = ByteBuffer(capacity: bytes.readableBytes)
            pending.writeImmutableBuffer(bytes)
        } else {
            pending = bytes
        }
        call?.touch()
        advance()
    }

    func becameWritable() { call?.becameWritable() }

    func inputClosed() { close() }

    func outdated() { if !isInFlight { close() } }

    func closed(_ error: SocketError?) {
        isOpen = false
        peer.stopWatching()
        pool.closed(self)
        // Deliver the remaining input, even if reading was paused.
        connection.isReading = true
        if pending.readableBytes > 0 { advance() }
        guard let call else { return }
        self.call = nil
        // A body without a length is complete only after a clean close, not after a reset.
        if let head, head.framing == .untilClose, error == nil { return complete(call) }
        if let error, error.isHandshakeFailure {
            return call.fail(.connect(address, reason: "\(error)"))
        }
        if requests > 1, !hasReceivedBytes { return repeatOrFail(call) }
        call.fail(.closed(address))
    }

    /// Retries a repeatable request once, and fails any other.
    ///
    /// A server may close an idle connection just as a request is sent, without reading the
    /// request.
    private func repeatOrFail(_ call: ClientCall) {
        guard call.request.isRepeatable, !call.isSecondTry, !call.isOver else {
            return call.fail(.closed(address))
        }
        call.prepareSecondTry()
        pool.run(call)
    }

    // MARK: - Response

    /// Parses the buffered input, and delivers it to the current call.
    private func advance() {
        guard let call else {
            // Input without a request is a protocol error.
            if pending.readableBytes > 0 { close() }
            return
        }
        do throws(MalformedResponse) {
            try advance(call)
        } catch {
            self.call = nil
            close()
            call.fail(.malformed(address, reason: error.reason))
        }
    }

    private func advance(_ call: ClientCall) throws(MalformedResponse) {
        while head == nil {
            guard let head = try ResponseHead.take(from: &pending, hasBody: !call.request.isHead)
            else {
                guard pending.readableBytes <= pool.limits.head else {
                    throw MalformedResponse("headers larger than \(pool.limits.head) bytes")
                }
                return
            }
            guard head.status >= 200 else {
                if head.status == 100 { call.receivedContinue() }
                guard self.call === call else { return }
                continue
            }
            if awaitsIdentity, !checkIdentity(head, of: call) { return }
            self.head = head
            if case .length(let length) = head.framing { remaining = length }
            if head.framing == .chunked { decoder = ChunkedDecoder() }
            call.begin(head)
        }
        guard let head, self.call === call else { return }
        switch head.framing {
        case .none: finish(call, head)
        case .length:
            let count = Int(min(remaining, UInt64(pending.readableBytes)))
            if count > 0, connection.isReading, let piece = pending.readSlice(length: count) {
                remaining -= UInt64(count)
                call.receiveBody(piece)
            }
            if remaining == 0, self.call === call { finish(call, head) }
        case .untilClose:
            guard connection.isReading, pending.readableBytes > 0 else { return }
            let piece = pending
            pending = ByteBuffer()
            call.receiveBody(piece)
        case .chunked: try advanceChunks(call, head)
        }
    }

    private func advanceChunks(_ call: ClientCall, _ head: ResponseHead) throws(MalformedResponse) {
        while connection.isReading, self.call === call {
            switch decoder.next(&pending) {
            case .incomplete: return
            case .piece(let piece): call.receiveBody(piece)
            case .end: return finish(call, head)
            case .failure(let reason): throw MalformedResponse(reason)
            }
        }
    }

    private func finish(_ call: ClientCall, _ head: ResponseHead) {
        self.call = nil
        self.head = nil
        isInFlight = false
        setReading(true)
        let isReusable = head.keepsOpen && call.isSent && pending.readableBytes == 0
        if pending.readableBytes == 0 { pending = ByteBuffer() }
        if isReusable, isOpen { pool.release(self) } else { close() }
        complete(call)
    }

    private func complete(_ call: ClientCall) {
        if call.complete() { pool.run(call) }
    }
}
