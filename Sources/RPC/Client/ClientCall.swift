internal import CNGHTTP2
internal import Sockets

/// A call to another server, from before it has a connection until it is over; on its loop.
final class ClientCall {
    let path: String
    private let timeout: Duration?
    private let isForwarded: Bool
    /// Whether the request is one message.
    private let request: [UInt8]?
    private let loop: Loop
    private(set) var inbox: Inbox?
    private(set) var outbox: Outbox?
    private var stream: ClientStream?
    private var deadline: LoopTimer?
    private var isOver = false
    private var hasFinished = false

    init(
        path: String, timeout: Duration?, isForwarded: Bool, request: [UInt8]?, loop: Loop
    ) {
        self.path = path
        self.timeout = timeout
        self.isForwarded = isForwarded
        self.request = request
        self.loop = loop
    }

    /// Who reads the answers, and writes what is not sent at once.
    func attach(_ inbox: Inbox, _ outbox: Outbox?) {
        self.inbox = inbox
        self.outbox = outbox
    }

    /// Begins to wait.
    func start() {
        guard let timeout else { return }
        deadline = loop.after(timeout) { [weak self] in
            self?.end(RPCError(code: .deadlineExceeded, message: "deadline exceeded"))
        }
    }

    /// Sends the call on a connection that is open.
    func begin(on connection: ClientConnection) {
        guard !isOver else { return }
        var head: HeaderList = [
            ":method": "POST", ":scheme": connection.connection.isEncrypted ? "https" : "http",
            ":path": path,
            ":authority": connection.authority, "content-type": "application/grpc",
            "te": "trailers", "user-agent": "weed",
        ]
        if let timeout { head.add("grpc-timeout", Framing.timeout(timeout)) }
        if isForwarded { head.add(ForwardedCall.key, "1") }
        guard let id = connection.request(head) else {
            return end(
                RPCError(code: .unavailable, message: "the connection accepts no more calls"))
        }
        let stream = ClientStream(id: id, connection: connection, call: self)
        self.stream = stream
        connection.begin(stream)
        if let request {
            stream.send(request)
            stream.finish()
        }
        fetch()
    }

    /// Sends what was written.
    func fetch() {
        guard let stream else { return }
        for message in outbox?.fetch() ?? [] { stream.send(message) }
        if hasFinished { stream.finish() }
        stream.session?.resume(stream.id)
        stream.session?.flush()
    }

    /// Nothing more will be written.
    func finish() {
        hasFinished = true
        fetch()
    }

    /// Lets the other side send so much more.
    func release(_ count: Int) {
        guard let stream else { return }
        stream.session?.consume(count, of: stream)
        stream.session?.flush()
    }

    /// Ends the call here; the other side is told, if it does not know.
    func end(_ error: (any Error)?) {
        guard !isOver else { return }
        isOver = true
        deadline?.cancel()
        inbox?.finish(error)
        outbox?.end(
            error as? RPCError ?? RPCError(code: .unavailable, message: "the call has ended"))
        // those hold this call
        (inbox, outbox) = (nil, nil)
        if let stream, let session = stream.session {
            // what both sides have ended needs no end: servers take few of them in a second
            if !stream.hasInputEnded || !stream.isFinished || stream.outgoing.count > 0 {
                session.reset(stream.id)
            }
            session.flush()
        }
        stream = nil
    }
}

/// The stream of a call that was sent.
final class ClientStream: HTTP2Stream {
    /// The server has not looked at the call: it may be sent again.
    static let refused = RPCError(
        code: .unavailable, message: "the server has too many concurrent calls")

    private var call: ClientCall?
    private weak var connection: ClientConnection?
    private var httpStatus = ""
    private var status: Int?
    private var message = ""

    init(id: Int32, connection: ClientConnection, call: ClientCall) {
        self.call = call
        self.connection = connection
        super.init(id: id, session: connection, isResponse: false)
        path = call.path
        messageLimit = RPCSettings.messageBytes
    }

    override func field(_ name: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>) {
        let text = unsafe String(decoding: value, as: UTF8.self)
        switch unsafe String(decoding: name, as: UTF8.self) {
        case ":status": httpStatus = text
        case "grpc-status": status = Int(text)
        case "grpc-message": message = Framing.percentDecoded(text)
        default: break
        }
    }

    override func received(_ message: [UInt8]) { call?.inbox?.add(message) }

    override func consumed(_ count: Int) {
        if call?.inbox?.mayReplace(count) != false { super.consumed(count) }
    }

    override func sent(_ count: Int) { call?.outbox?.sent(count) }

    override func refuse(_ error: RPCError) { call?.end(error) }

    override func inputEnded() {
        guard let status else {
            let text =
                "the peer returned HTTP \(httpStatus) without a gRPC status: is this the gRPC port?"
            call?.end(RPCError(code: httpStatus == "200" ? .unknown : .unavailable, message: text))
            return
        }
        call?.end(
            status == 0
                ? nil
                : RPCError(code: RPCError.Code(rawValue: status) ?? .unknown, message: message))
    }

    override func closed(_ code: nghttp2_error_code) {
        switch code {
        case NGHTTP2_REFUSED_STREAM: call?.end(ClientStream.refused)
        case NGHTTP2_CONNECT_ERROR:
            call?.end(
                RPCError(code: .unavailable, message: connection?.lossReason ?? "connection closed")
            )
        default:
            call?.end(
                RPCError(
                    code: .unavailable, message: "the peer reset the stream: \(code.rawValue)"))
        }
        call = nil
    }
}
