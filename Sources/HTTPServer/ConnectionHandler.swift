internal import Bytes
internal import Log
internal import Sockets

/// One connection: reads requests, gives them to the handler one at a time, writes the answers.
final class ConnectionHandler: ConnectionEvents, @unchecked Sendable {
    // `@unchecked`: constants apart, used on the connection's event loop only.

    enum Phase {
        /// Between requests or within a head.
        case head
        /// A request is with the handler, or its answer is being written.
        case serving
        /// The answer is written; what is left of the request's body is discarded.
        case draining
        /// Nothing more will be written; the client gets time to read and to close.
        case lingering
        /// Waits for the last bytes to leave, then closes.
        case closing
        case closed
    }

    let shared: LoopContext
    let connection: Connection
    private let released: () -> Void

    /// Its place in `LoopContext.connections`; -1 when not there.
    var slot = -1
    var phase = Phase.head
    /// Bytes received and not yet understood.
    ///
    /// Reading stops while there are any that cannot be used.
    var pending = ByteBuffer()
    /// Whether `pending` lies in the loop's buffer, which must be given back.
    var isBorrowed = false
    /// The parser of a head that has come in part.
    var parser: HTTPHeadParser?
    /// When the first part of that head came.
    var headStart = Duration.zero
    /// When something last moved.
    var stamp = Duration.zero
    /// When draining or lingering ends.
    var deadline = Duration.zero
    /// Bytes unsent when last looked at.
    var unsentBefore = 0
    var hasInputEnded = false
    let inputEnd = InputEnd()

    // The request being served.
    var requestID: UInt64 = 0
    /// See ``Exchange/subject``.
    var subject: UInt64 = 0
    var isHead = false
    var method = MethodCode.other
    /// When it began; kept for ``LoopContext/traffic`` only.
    var began = ContinuousClock.Instant?.none
    var isHTTP10 = false
    var keepAlive = true
    /// The `X-Amz-Request-Id` that it came with.
    var givenName: String?
    var awaitsContinue = false
    var framing = BodyFraming.complete
    var reader = BodyReader.waiting
    var bodyLimit: UInt64 = 0
    var bodyReceived: UInt64 = 0
    var collected = ByteBuffer()
    /// Whether bytes go straight into the body's buffer, past `pending`.
    var isFilling = false
    var discardLeft = 0
    var pauses = 0

    // Its answer.
    var hasResponded = false
    /// Whether the time limit for writing runs.
    var isWriting = false
    var mustLinger = false
    var pump: ResponsePump?
    /// Answers that the connection has not been given yet: those to a run of requests leave in one write.
    var output = ByteBuffer()

    private var isProcessing = false
    /// Whether the next request waits until the client has read earlier answers.
    var awaitsWritability = false
    private var address: String?

    /// Takes a connection over; `released` is called once, when it is gone.
    init(_ connection: Connection, shared: LoopContext, released: @escaping () -> Void) {
        self.connection = connection
        self.shared = shared
        self.released = released
        stamp = shared.clock
        connection.events = self
        shared.add(self)
        if shared.closesIdle { close() }
    }

    var loop: Loop { shared.loop }

    // MARK: - Events

    func received(_ bytes: ByteBuffer) {
        if pending.readableBytes == 0 {
            pending = bytes
            isBorrowed = true
        } else {
            pending.discardReadBytes()
            pending.writeImmutableBuffer(bytes)
        }
        stamp = shared.clock
        process()
    }

    func becameWritable() {
        guard awaitsWritability else { return }
        stamp = shared.clock
        process()
    }

    func inputClosed() {
        hasInputEnded = true
        inputEnd.note()
        process()
    }

    func closed(_ error: SocketError?) {
        if let error {
            shared.logger.debug("connection closed", metadata: ["error": "\(error)"])
        }
        letGo()
    }

    /// Cleans up when the connection is gone, or somebody else's.
    func letGo() {
        phase = .closed
        inputEnd.note()
        shared.remove(self)
        pump?.cancel()
        pump = nil
        failBody(.disconnected)
        released()
    }

    // MARK: - Steps

    /// Whether bytes from the client are of use now.
    private var wantsBytes: Bool {
        switch phase {
        case .head: !awaitsWritability || pending.readableBytes == 0
        case .serving:
            switch reader {
            case .collect, .stream, .discard:
                framing.isComplete ? pending.readableBytes == 0 : pauses == 0
            case .waiting, .failed: pending.readableBytes == 0
            }
        case .draining, .lingering: true
        case .closing, .closed: false
        }
    }

    /// Does all that the bytes received and the state allow, then writes once.
    func process() {
        guard !isProcessing else { return }
        isProcessing = true
        repeat {
            while step() {}
            writeOutput()
            // the connection may take more only when these are on their way
            if awaitsWritability { connection.flush() }
        } while phase == .head && awaitsWritability && connection.isWritable
        isProcessing = false
        if pending.readableBytes == 0 {
            pending = ByteBuffer()
        } else if isBorrowed {
            pending = ByteBuffer(copyOf: pending)
        }
        isBorrowed = false
        if phase != .closed {
            let wantsBytes = wantsBytes
            if connection.isReading != wantsBytes { connection.isReading = wantsBytes }
        }
    }

    /// One step; false when more bytes or an answer are needed.
    private func step() -> Bool {
        switch phase {
        case .head: return takeHead()
        case .serving: return feedBody()
        case .draining: return drainBody()
        case .lingering:
            discardLeft -= pending.readableBytes
            pending = ByteBuffer()
            if hasInputEnded || discardLeft < 0 { close() }
            return false
        case .closing, .closed:
            pending = ByteBuffer()
            return false
        }
    }

    /// Gives the connection what was written.
    func writeOutput() {
        guard output.readableBytes > 0 else { return }
        var bytes = ByteBuffer()
        swap(&bytes, &output)
        connection.write(bytes)
        shared.keepScratch(consume bytes)
    }

    // MARK: - The end

    /// Closes at once; bytes not yet written are lost.
    func close() {
        guard phase != .closed else { return }
        phase = .closed
        connection.close()
    }

    /// Closes when everything written has left.
    func closeAfterWrites() {
        guard phase != .closed, phase != .closing else { return }
        guard hasUnsentBytes else { return close() }
        phase = .closing
        stamp = shared.clock
        writeOutput()
        connection.whenWritten { _ in self.close() }
    }

    /// Whether bytes written have not left yet.
    var hasUnsentBytes: Bool { output.readableBytes > 0 || connection.unsentBytes > 0 }

    /// Whether the exchange with this id is under way and the client there.
    func isCurrent(_ id: UInt64) -> Bool { phase == .serving && id == requestID }

    var remoteAddress: String {
        if let address { return address }
        let found = connection.remoteAddress
        address = found
        return found
    }
}
