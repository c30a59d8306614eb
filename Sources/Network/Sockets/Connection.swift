public import Bytes
import CPosix
import Glibc
package import Platform

/// A TCP connection, with or without TLS.
///
/// All calls must be made on the connection's event loop. Writes are buffered until ``flush()`` or
/// the end of the loop's current iteration (turn).
public final class Connection {
    /// The event loop that owns the connection.
    public let loop: Loop
    /// The event handler, which is released after its `closed` callback.
    public var events: (any ConnectionEvents)?

    let descriptor: CInt
    /// The mock socket, in tests.
    let script: ScriptedSocket?
    /// A serial number that tells this connection from earlier ones with the same descriptor.
    var generation: UInt32 = 0
    let peer: PeerName
    var localName: String?
    /// Whom the descriptor of an accepted connection may serve; `nil` for a dialed one.
    package internal(set) var admittedAs: DescriptorBudget.Use?
    /// The number of connections that the client already had when this one was accepted.
    var heldByClient = 0
    /// Whether the descriptor may be kept for a request's outgoing call; ask right after dialing.
    package var fitsRequestBudget: Bool { DescriptorBudget.allows(descriptor, for: .request) }

    /// Encrypts and decrypts; `nil` for plaintext.
    var tls: TLSSession?
    /// The TLS handshake in progress, which gets the socket's input instead of `events`.
    var handshake: (any Handshake)?
    /// The endpoint whose TLS policy applies to this connection.
    var endpoint: TLSEndpoint?
    var isRegisteredWithEndpoint = false
    var isCountedAsPlaintext = false
    /// Whether the TLS settings have changed since this outgoing connection was opened.
    public internal(set) var isOutdated = false
    private var isBufferedInputScheduled = false

    /// The registered epoll events; hang-ups and errors are reported regardless.
    private(set) var interest = EPOLLIN.rawValue
    private var hasInputEnded = false
    /// The buffer passed to ``fill(_:count:)``, which needs `fillCount` more bytes.
    private var filling = ByteBuffer()
    private(set) var fillCount = 0

    var outgoing = Outgoing()
    /// Whether `sendScheduled` will be called.
    private var isScheduled = false
    private var waitsForRoom = false
    private var mustCloseOutput = false
    private var mustClose = false
    private(set) var isClosed = false
    private var failure: SocketError?

    /// Whether the connection reads from its socket; set it to false to apply back-pressure.
    public var isReading = true {
        didSet {
            guard isReading, !oldValue else { return }
            updateInterest()
            scheduleBufferedInput()
        }
    }
    /// False once more than 64 KiB are unsent, and true again when less than 32 KiB remain.
    public private(set) var isWritable = true

    static let highWater = 64 << 10
    static let lowWater = 32 << 10

    /// Takes ownership of a connected socket; reading starts with ``begin()``.
    init(descriptor: CInt, peer: PeerName, loop: Loop) {
        self.descriptor = descriptor
        self.peer = peer
        self.loop = loop
        script = nil
        var on: CInt = 1
        // Disable Nagle's algorithm, so a response never waits for the ACK of the previous one.
        _ = unsafe setsockopt(
            descriptor, CInt(IPPROTO_TCP), TCP_NODELAY, &on, socklen_t(MemoryLayout<CInt>.size))
    }

    /// Creates a connection on a mock socket.
    init(script: ScriptedSocket, loop: Loop) {
        descriptor = -1
        peer = PeerName(script.remoteAddress, port: script.remotePort)
        self.script = script
        self.loop = loop
    }

    /// Registers the connection with its event loop.
    func begin() {
        guard !isClosed else { return }
        loop.add(self)
    }

    var token: UInt64 { UInt64(generation) << 32 | UInt64(UInt32(bitPattern: descriptor)) }

    // MARK: - Events

    /// Handles the epoll events of the socket.
    func ready(_ events: UInt32) {
        // Writes made by the callbacks are sent together at the end of this method.
        isScheduled = true
        if events & EPOLLOUT.rawValue != 0 { send() }
        if events & (EPOLLIN.rawValue | EPOLLHUP.rawValue | EPOLLERR.rawValue) != 0, !isClosed {
            if isReading, !hasInputEnded {
                if let handshake { handshake.advance() } else { receive() }
                scheduleBufferedInput()
            } else if events & (EPOLLHUP.rawValue | EPOLLERR.rawValue) != 0 {
                // No more I/O is possible, and epoll would keep reporting the event.
                end(pendingError())
            } else {
                updateInterest()
            }
        }
        sendScheduled()
    }

    /// Schedules a read of input that OpenSSL has buffered, which raises no epoll event.
    private func scheduleBufferedInput() {
        guard tls?.hasBufferedInput == true, isReading, !isBufferedInputScheduled else { return }
        isBufferedInputScheduled = true
        loop.later { [self] in
            isBufferedInputScheduled = false
            if !isClosed, !hasInputEnded { ready(EPOLLIN.rawValue) }
        }
    }

    private func receive() {
        if fillCount > 0 {
            for _ in 0..<Connection.fillsInTurn {
                guard receiveIntoFilling(), isReading else { break }
            }
            return
        }
        var input = ByteBuffer()
        swap(&input, &loop.input)
        input.clear(minimumCapacity: Loop.inputBytes)
        let count = unsafe input.withUnsafeMutableWritableBytes { unsafe receive(into: $0) }
        if count > 0 {
            input.moveWriterIndex(to: count)
            events?.received(input)
        }
        loop.input = input
        if count <= 0 { received(nothing: count) }
    }

    /// Reads into the `fill` buffer and returns whether more input is likely to be available.
    private func receiveIntoFilling() -> Bool {
        var buffer = ByteBuffer()
        swap(&buffer, &filling)
        let room = min(fillCount, max(buffer.writableBytes, Loop.inputBytes))
        let count = unsafe buffer.withUnsafeMutableWritableBytes(minimumWritableBytes: room) {
            let limit = min($0.count, fillCount, Connection.fillBytes)
            return unsafe receive(into: UnsafeMutableRawBufferPointer(rebasing: $0[..<limit]))
        }
        guard count > 0 else {
            filling = buffer
            received(nothing: count)
            return false
        }
        buffer.moveWriterIndex(to: buffer.writerIndex + count)
        fillCount -= count
        events?.filling(buffer, new: count)
        guard !isClosed else { return false }
        guard fillCount > 0 else {
            events?.filled(consume buffer)
            return false
        }
        filling = buffer
        return count == Connection.fillBytes
    }

    /// The maximum size of a read into the `fill` buffer, small enough to stay in the CPU cache.
    static let fillBytes = 256 << 10
    /// The maximum number of reads into the `fill` buffer before yielding to other connections.
    ///
    /// Several reads in a row complete a request body while it is still in the CPU cache, and free
    /// its memory sooner.
    static let fillsInTurn = 16

    private func received(nothing result: Int) {
        if result == 0 {
            hasInputEnded = true
            updateInterest()
            events?.inputClosed()
        } else if result != -Int(EAGAIN), result != -Int(EINTR) {
            fail(result)
        }
    }

    private func fail(_ result: Int) { end(tls?.failure ?? SocketError(code: CInt(-result))) }

    /// Receives the next `count` bytes directly into `buffer`, which avoids copying a body.
    ///
    /// The bytes are appended, and the buffer grows as needed. ``ConnectionEvents/filled(_:)``
    /// returns it to the caller.
    public func fill(_ buffer: consuming ByteBuffer, count: Int) {
        precondition(count > 0 && fillCount == 0, "a buffer is filled already")
        filling = buffer
        fillCount = count
    }

    /// Ends a ``fill(_:count:)`` early, and returns its buffer with the bytes received so far.
    package func endFill() -> ByteBuffer {
        fillCount = 0
        return exchange(&filling, with: ByteBuffer())
    }

    private func updateInterest() {
        guard !isClosed else { return }
        let wanted =
            (isReading && !hasInputEnded ? EPOLLIN.rawValue : 0)
            | (waitsForRoom ? EPOLLOUT.rawValue : 0)
        guard wanted != interest else { return }
        interest = wanted
        guard script == nil, generation > 0 else { return }
        _ = weed_epoll_set(loop.epoll, EPOLL_CTL_MOD, descriptor, wanted, token)
    }

    // MARK: - Writing

    /// Queues bytes for sending.
    public func write(_ bytes: ByteBuffer) {
        guard !isClosed, bytes.readableBytes > 0 else { return }
        outgoing.append(bytes)
        schedule()
    }

    /// Queues a part of an array for sending, without copying it.
    package func write(shared bytes: ArraySlice<UInt8>) {
        guard !isClosed, !bytes.isEmpty else { return }
        outgoing.append(bytes)
        schedule()
    }

    /// Queues a file range for sending.
    ///
    /// Load the range into the page cache first, or the event loop blocks on disk I/O.
    public func write(file: FileSlice) {
        guard !isClosed, file.length > 0 else { return }
        outgoing.append(file)
        schedule()
    }

    private func schedule() {
        if outgoing.count > Connection.highWater { isWritable = false }
        guard !isScheduled else { return }
        isScheduled = true
        loop.unsent.append(self)
    }

    func sendScheduled() {
        isScheduled = false
        if !waitsForRoom { send() }
    }

    /// Sends as much queued data as the socket accepts.
    public func flush() { if !waitsForRoom { send() } }

    private func send() {
        guard !isClosed else { return }
        if hasUnsent {
            let result = outgoing.isEmpty ? tls?.flush() ?? 0 : outgoing.send(to: self)
            if result < 0, result != -Int(EAGAIN) { return fail(result) }
        }
        if waitsForRoom != hasUnsent {
            waitsForRoom = hasUnsent
            updateInterest()
        }
        for then in outgoing.takeWritten() { then(true) }
        if !isWritable, outgoing.count < Connection.lowWater {
            isWritable = true
            events?.becameWritable()
        }
        guard !hasUnsent, !isClosed else { return }
        if mustClose { return close() }
        if mustCloseOutput {
            if tls?.writeClose() == true { return send() }
            mustCloseOutput = false
            shutdownOutput()
        }
    }

    /// Whether any output is unsent, including TLS handshake messages and alerts.
    private var hasUnsent: Bool { !outgoing.isEmpty || tls?.hasOutput == true }

    /// The number of queued bytes that the socket has not accepted yet.
    public var unsentBytes: Int { outgoing.count }

    /// Calls `then(true)` once the data queued so far is sent.
    ///
    /// The call is immediate if nothing is queued. If the connection closes first, `then(false)` is
    /// called instead.
    public func whenWritten(_ then: @escaping (Bool) -> Void) {
        if isClosed { return then(false) }
        if outgoing.isEmpty { return then(true) }
        outgoing.whenWritten(then)
    }

    // MARK: - Closing

    /// Half-closes the connection once all queued data is sent; the peer may keep sending.
    public func closeOutput() {
        guard !isClosed, !mustCloseOutput else { return }
        if outgoing.isEmpty, tls == nil { return shutdownOutput() }
        mustCloseOutput = true
        schedule()
    }

    /// Closes the connection once all queued data is sent.
    public func closeWhenWritten() {
        if outgoing.isEmpty { return close() }
        mustClose = true
    }

    /// Closes the connection, if it is open, and discards unsent data.
    public func close() { end(nil) }

    private func end(_ error: SocketError?) {
        guard !isClosed else { return }
        isClosed = true
        failure = error
        // TLS `close_notify` tells the peer that the data was not truncated.
        if let tls, error == nil, !hasUnsent, tls.writeClose() { _ = tls.flush() }
        endpoint?.release(self)
        loop.remove(self)
        if let script { script.close() } else { Glibc.close(descriptor) }
        if admittedAs != nil { ConnectionHolders.count(-1, for: peer.address) }
        filling = ByteBuffer()
        outgoing.drop()
        loop.ended.append(self)
    }

    /// Notifies the write callbacks and the event handler that the connection has closed.
    ///
    /// This runs at the end of the turn, so that closing never re-enters the caller.
    func notifyClosed() {
        for then in outgoing.takeAll() { then(false) }
        let events = events
        self.events = nil
        events?.closed(failure)
    }
}
