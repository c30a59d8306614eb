public import Bytes
internal import CPosix
internal import Glibc

/// A TCP connection, with or without TLS.
///
/// Confined to its loop: every call is made there. Writing gathers until the end of the loop's turn, or
/// until ``flush()``.
public final class Connection {
    /// The loop that it lives on.
    public let loop: Loop
    /// Whoever is told what happens; let go of after the last call.
    public var events: (any ConnectionEvents)?

    let descriptor: CInt
    /// A test's stand-in for the socket.
    let script: ScriptedSocket?
    /// Tells this connection's events from those of one that had its descriptor before.
    var generation: UInt32 = 0
    let peer: PeerName
    var localName: String?

    /// Encrypts and decrypts; `nil` for plaintext.
    var tls: TLSSession?
    /// Gets the socket's input until the connection is handed to its owner.
    var handshake: (any Handshake)?
    /// Whose policy it follows.
    var endpoint: TLSEndpoint?
    var isCountedAsPlaintext = false
    /// Whether it was dialed with TLS settings that have been replaced since.
    public internal(set) var isOutdated = false
    private var isBufferedInputScheduled = false

    /// What the system tells us of, beside the end.
    private(set) var interest = EPOLLIN.rawValue
    private var hasInputEnded = false
    /// The buffer that the next bytes go to, and how many are still to come.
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

    /// Whether bytes are received.
    ///
    /// While false the sender is held back, once the system's buffers are full.
    public var isReading = true {
        didSet {
            guard isReading, !oldValue else { return }
            updateInterest()
            scheduleBufferedInput()
        }
    }
    /// False from 64 KiB of unsent bytes on, until less than 32 KiB are left.
    public private(set) var isWritable = true

    static let highWater = 64 << 10
    static let lowWater = 32 << 10

    /// Takes a connected socket over; it begins to receive with ``begin()``.
    init(descriptor: CInt, peer: PeerName, loop: Loop) {
        self.descriptor = descriptor
        self.peer = peer
        self.loop = loop
        script = nil
        var on: CInt = 1
        // an answer must not wait for the acknowledgement of the one before it
        _ = unsafe setsockopt(
            descriptor, CInt(IPPROTO_TCP), TCP_NODELAY, &on, socklen_t(MemoryLayout<CInt>.size))
    }

    /// A connection that a test moves.
    init(script: ScriptedSocket, loop: Loop) {
        descriptor = -1
        peer = PeerName(script.remoteAddress, port: script.remotePort)
        self.script = script
        self.loop = loop
    }

    /// Lets the loop tell of it.
    func begin() {
        guard !isClosed else { return }
        loop.add(self)
    }

    var token: UInt64 { UInt64(generation) << 32 | UInt64(UInt32(bitPattern: descriptor)) }

    // MARK: - Events

    /// Takes what the system says of the socket.
    func ready(_ events: UInt32) {
        // what is written meanwhile leaves below, in one go
        isScheduled = true
        if events & EPOLLOUT.rawValue != 0 { send() }
        if events & (EPOLLIN.rawValue | EPOLLHUP.rawValue | EPOLLERR.rawValue) != 0, !isClosed {
            if isReading, !hasInputEnded {
                if let handshake { handshake.advance() } else { receive() }
                scheduleBufferedInput()
            } else if events & (EPOLLHUP.rawValue | EPOLLERR.rawValue) != 0 {
                // it would be told again and again, and nothing can come or go any more
                end(pendingError())
            } else {
                updateInterest()
            }
        }
        sendScheduled()
    }

    /// Input that OpenSSL has taken from the socket raises no event.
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

    /// - Returns: whether more of this body is likely to be there.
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

    /// Bytes that are received at once into a body: its checksum finds them in the cache.
    static let fillBytes = 256 << 10
    /// Such pieces before other connections have their turn: a body that is finished soon is still in the
    /// cache when it is used, and leaves its memory to the next.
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

    /// The next `count` bytes go to the end of `buffer`; ``ConnectionEvents/filled(_:)`` gives it back.
    ///
    /// A body is received so into the memory that it is used from, without a copy. The buffer grows when it
    /// has too little room.
    public func fill(_ buffer: consuming ByteBuffer, count: Int) {
        precondition(count > 0 && fillCount == 0, "a buffer is filled already")
        filling = buffer
        fillCount = count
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

    /// Sends bytes, after all that was written before.
    public func write(_ bytes: ByteBuffer) {
        guard !isClosed, bytes.readableBytes > 0 else { return }
        outgoing.append(bytes)
        schedule()
    }

    /// Sends a part of a file, after all that was written before.
    ///
    /// The loop waits for what the page cache does not hold: see to it first.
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

    /// Sends what was written, as far as the system takes it.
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

    /// Whether anything waits for the socket, handshake messages and alerts included.
    private var hasUnsent: Bool { !outgoing.isEmpty || tls?.hasOutput == true }

    /// Bytes written that the system has not taken yet.
    public var unsentBytes: Int { outgoing.count }

    /// Calls `then` with true once all that was written so far has left, with false if it never will.
    ///
    /// At once if nothing is unsent.
    public func whenWritten(_ then: @escaping (Bool) -> Void) {
        if isClosed { return then(false) }
        if outgoing.isEmpty { return then(true) }
        outgoing.whenWritten(then)
    }

    // MARK: - The end

    /// Closes our side once everything written has left; the other may go on sending.
    public func closeOutput() {
        guard !isClosed, !mustCloseOutput else { return }
        if outgoing.isEmpty, tls == nil { return shutdownOutput() }
        mustCloseOutput = true
        schedule()
    }

    /// Closes once everything written has left.
    public func closeWhenWritten() {
        if outgoing.isEmpty { return close() }
        mustClose = true
    }

    /// Closes at once; what has not left is lost.
    ///
    /// Harmless when it is closed already.
    public func close() { end(nil) }

    private func end(_ error: SocketError?) {
        guard !isClosed else { return }
        isClosed = true
        failure = error
        // The alert tells the peer that nothing was cut off.
        if let tls, error == nil, !hasUnsent, tls.writeClose() { _ = tls.flush() }
        endpoint?.release(self)
        loop.remove(self)
        if let script { script.close() } else { Glibc.close(descriptor) }
        filling = ByteBuffer()
        outgoing.drop()
        loop.ended.append(self)
    }

    /// Tells everybody who waits, after the calls that the end may have come from.
    func tellEnd() {
        for then in outgoing.takeAll() { then(false) }
        let events = events
        self.events = nil
        events?.closed(failure)
    }
}
