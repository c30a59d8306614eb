import Bytes
import Log
import Platform
import Sockets

/// The HTTP/1.1 state machine of one connection.
///
/// It parses requests, passes them to the `RequestHandler` one at a time, and writes the responses.
final class ConnectionHandler: ConnectionEvents, @unchecked Sendable {
    // `@unchecked`: mutable state is accessed only on the connection's event loop.

    enum Phase {
        /// Waiting for a request, or for the rest of its head (request line and headers).
        case head
        /// The request handler is processing a request, or the response is being written.
        case serving
        /// The response is written, and the rest of the request body is being discarded.
        case draining
        /// Nothing more will be written; the client gets time to read and to close.
        case lingering
        /// The connection closes once the queued bytes are sent.
        case closing
        case closed
    }

    let shared: LoopContext
    let connection: Connection
    private let released: () -> Void

    /// The index in `LoopContext.connections`, or -1 if not registered.
    var slot = -1
    var phase = Phase.head
    /// Received bytes that are not consumed yet; reading pauses while they cannot be processed.
    var pending = ByteBuffer()
    /// Whether `pending` shares the loop's receive buffer, and must be copied to be kept.
    var isBorrowed = false
    /// The parser state of a partially received head.
    var parser: HTTPHeadParser?
    /// The time at which the first bytes of a partially received head arrived.
    var headStart = Duration.zero
    /// The time of the last progress, for the idle and stall timeouts.
    var lastProgress = Duration.zero
    /// When draining or lingering ends.
    var deadline = Duration.zero
    var sendWatch = SendWatch()
    /// Whether ``SendWatch/kernelQueueBytes`` applies to the socket.
    var isKernelQueueLimited = false
    var hasInputEnded = false
    /// Set while the server is full and the connection has not shown that it comes from a peer.
    var probation: ConnectionGate.Probation?
    let inputEnd = InputEnd()

    // The request being served.
    var requestID: UInt64 = 0
    var isHead = false
    var method = MethodCode.other
    /// The start time of the request, recorded only for ``LoopContext/traffic``.
    var began = Stopwatch?.none
    var isHTTP10 = false
    var keepAlive = true
    /// The `X-Amz-Request-Id` sent by the client.
    var clientRequestID: String?
    /// The answer to the request's identity check, which the next response carries.
    var verdict: LocalIdentity.Verdict?
    var awaitsContinue = false
    var framing = BodyFraming.complete
    var reader = BodyReader.waiting
    var bodyLimit: UInt64 = 0
    var bodyReceived: UInt64 = 0
    var collected = ByteBuffer()
    /// The time at which the request handler asked for the body.
    var bodyStart = Duration.zero
    /// Whether input is received directly into the body buffer, bypassing `pending`.
    var isFilling = false
    var discardLeft = 0
    var pauses = 0

    // The response being written.
    var hasResponded = false
    var status = 0
    /// The bytes of the response's body that were passed to the socket.
    var responseBytes: UInt64 = 0
    /// The request that the access log has yet to get; always `nil` without one.
    var unlogged: AccessRecorder.Entry?
    /// Whether the response is waiting for the socket, in which case the stall timeout applies.
    var isWriting = false
    var mustLinger = false
    /// How much input is discarded while lingering, and until when, if the request handler has said so.
    var patience: (bytes: Int, end: Duration)?
    var pump: ResponsePump?
    /// Buffered response bytes, so that responses to pipelined requests share one write.
    var output = ByteBuffer()

    private var isProcessing = false
    /// Whether the next request must wait until the client has read earlier responses.
    var awaitsWritability = false
    private var address: String?
    let isFromProxy: Bool
    /// The client of the current request, if a trusted proxy has named one.
    private(set) var forwarded: TrustedProxies.Client?
    /// The client as the access log names it.
    private(set) var loggedClient = ByteBuffer()

    /// Starts serving `connection`.
    ///
    /// `released` is called when the connection closes or is handed over to another protocol (see
    /// ``Takeover``).
    init(_ connection: Connection, shared: LoopContext, released: @escaping () -> Void) {
        self.connection = connection
        self.shared = shared
        self.released = released
        lastProgress = shared.clock
        isFromProxy = shared.proxies.contains(connection.remoteIP)
        if shared.recorder != nil { loggedClient = AccessRecorder.client(connection.remoteAddress) }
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
        lastProgress = shared.clock
        process()
    }

    func becameWritable() {
        guard awaitsWritability else { return }
        lastProgress = shared.clock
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
        detach()
    }

    /// Cleans up after the connection was closed or handed over to another protocol.
    func detach() {
        phase = .closed
        inputEnd.note()
        if unlogged != nil { logAccess(isComplete: false) }
        shared.remove(self)
        pump?.cancel()
        pump = nil
        failBody(.disconnected)
        released()
    }

    @inline(never)
    func logAccess(isComplete: Bool) {
        guard let entry = unlogged.take() else { return }
        if !hasResponded { status = AccessRecorder.unanswered }
        shared.recorder?.add(entry, of: self, isComplete: isComplete)
    }

    // MARK: - Steps

    /// Whether the connection should read more input in the current state.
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

    /// Advances the state machine as far as possible, then writes the output in one batch.
    func process() {
        guard !isProcessing else { return }
        isProcessing = true
        repeat {
            while step() {}
            writeOutput()
            // Flushing may make the connection writable, which unblocks the next request.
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

    /// Performs one step; returns false if it must wait for input or a response.
    private func step() -> Bool {
        switch phase {
        case .head: return takeHead()
        case .serving: return feedBody()
        case .draining: return drainBody()
        case .lingering:
            if let patience, pending.readableBytes > 0 {
                deadline = min(patience.end, shared.clock + shared.limits.stallTimeout)
            }
            discardLeft -= pending.readableBytes
            pending = ByteBuffer()
            if hasInputEnded || discardLeft < 0 { close() }
            return false
        case .closing, .closed:
            pending = ByteBuffer()
            return false
        }
    }

    /// Moves `output` to the connection's send queue.
    func writeOutput() {
        guard output.readableBytes > 0 else { return }
        var bytes = ByteBuffer()
        swap(&bytes, &output)
        connection.write(bytes)
        shared.keepScratch(consume bytes)
    }

    // MARK: - Closing

    /// Closes at once; bytes not yet written are lost.
    func close() {
        guard phase != .closed else { return }
        phase = .closed
        connection.close()
    }

    /// Closes the connection once all queued bytes are sent.
    func closeAfterWrites() {
        guard phase != .closed, phase != .closing else { return }
        phase = .closing
        lastProgress = shared.clock
        writeOutput()
        connection.whenWritten { _ in
            // The kernel soon drops what a closed socket still holds for a client that has paused.
            self.isDelivered ? self.close() : self.connection.closeOutput()
        }
    }

    /// Whether closing the connection would cost the client nothing, or the server cannot wait.
    var isDelivered: Bool {
        !hasUnsentBytes && (shared.isDraining || connection.delivery.queued == 0)
    }

    var hasUnsentBytes: Bool { output.readableBytes > 0 || connection.unsentBytes > 0 }

    /// Returns whether request `id` is still being served on an open connection.
    func isCurrent(_ id: UInt64) -> Bool { phase == .serving && id == requestID }

    /// Finds out for whom a trusted proxy has sent a request.
    @inline(never)
    func identifyClient(of request: HTTPRequest?) {
        let proxy = TrustedProxies.Client(
            address: connection.remoteAddress, ip: connection.remoteIP)
        forwarded = shared.proxies.client(
            forwardedFor: request?.list("x-forwarded-for"), forwarded: request?.list("forwarded"),
            realIP: request?.list("x-real-ip"), from: proxy)
        address = forwarded?.address
        if shared.recorder != nil { loggedClient = AccessRecorder.client(remoteAddress) }
    }

    var remoteAddress: String {
        if let address { return address }
        let found = connection.remoteAddress
        address = found
        return found
    }
}
