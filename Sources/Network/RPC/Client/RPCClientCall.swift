import CNGHTTP2
import Sockets
import WireMessages

/// The client side of a gRPC call, including its wait for a connection; confined to one event loop.
final class RPCClientCall {
    let path: String
    /// The identity of the server that the call is meant for; see `PeerAddress.identity`.
    let identity: String?
    private let timeout: Duration?
    private let isForwarded: Bool
    /// The single request message; `nil` if requests are streamed.
    private let request: WireParts?
    private let loop: Loop
    private(set) var inbox: Inbox?
    private(set) var outbox: Outbox?
    /// Takes the place of `inbox` in a unary call that no task awaits.
    var completion: ((Result<[UInt8], any Error>) -> Void)?
    private var response: [UInt8]?
    private var stream: ClientStream?
    private var deadline: LoopTimer?
    private var isOver = false
    private var hasFinished = false

    init(
        path: String, timeout: Duration?, isForwarded: Bool, request: WireParts?, loop: Loop,
        identity: String? = nil
    ) {
        self.identity = identity
        self.path = path
        self.timeout = timeout
        self.isForwarded = isForwarded
        self.request = request
        self.loop = loop
    }

    /// Sets the queues for responses and for streamed requests.
    func attach(_ inbox: Inbox, _ outbox: Outbox?) {
        self.inbox = inbox
        self.outbox = outbox
    }

    /// Starts the deadline timer.
    func start() {
        guard let timeout else { return }
        deadline = loop.after(timeout) { [weak self] in
            self?.stream?.timedOut()
            self?.end(RPCError(code: .deadlineExceeded, message: "deadline exceeded"))
        }
    }

    /// Sends the call on a connection that is open.
    func begin(on connection: RPCClientConnection) {
        guard !isOver else { return }
        var head: HeaderList = [
            ":method": "POST", ":scheme": connection.connection.isEncrypted ? "https" : "http",
            ":path": path,
            ":authority": connection.authority, "content-type": "application/grpc",
            "te": "trailers", "user-agent": "weed",
        ]
        if let timeout { head.add("grpc-timeout", Framing.timeout(timeout)) }
        if isForwarded { head.add(ForwardedCall.key, "1") }
        let check = connection.peer.header(expecting: identity)
        if let check { head.add("\(IdentityHeader.expected)", check) }
        connection.peer.noteOutput()
        guard let id = connection.request(head) else {
            return end(
                RPCError(code: .unavailable, message: "the connection accepts no more calls"))
        }
        let stream = ClientStream(
            id: id, connection: connection, call: self, awaitsIdentity: check != nil)
        self.stream = stream
        connection.begin(stream)
        if let request {
            stream.send(request)
            stream.finish()
        }
        fetch()
    }

    /// Sends the messages queued in the outbox.
    func fetch() {
        guard let stream else { return }
        for message in outbox?.fetch() ?? [] { stream.send(message) }
        if hasFinished { stream.finish() }
        stream.session?.resume(stream.id)
        stream.session?.flush()
    }

    func receive(_ message: [UInt8]) {
        if let inbox { inbox.add(message) } else if !isOver { response = message }
    }

    /// Half-closes the stream after the queued messages.
    func finish() {
        hasFinished = true
        fetch()
    }

    /// Returns `count` bytes to the server's flow-control window.
    func release(_ count: Int) {
        guard let stream else { return }
        stream.session?.consume(count, of: stream)
        stream.session?.flush()
    }

    /// Ends the call, and resets its stream if that is still open.
    func end(_ error: (any Error)?) {
        guard !isOver else { return }
        isOver = true
        deadline?.cancel()
        inbox?.finish(error)
        outbox?.end(
            error as? RPCError ?? RPCError(code: .unavailable, message: "the call has ended"))
        // Break the reference cycles.
        inbox = nil
        outbox = nil
        if let stream, let session = stream.session {
            // Servers rate-limit resets, so do not reset a stream that both sides have finished.
            if !stream.hasInputEnded || !stream.isFinished || stream.outgoing.count > 0 {
                session.reset(stream.id)
            }
            session.flush()
        }
        stream = nil
        guard let completion = completion.take() else { return }
        if error == nil, let response = response.take() { return completion(.success(response)) }
        completion(
            .failure(
                error ?? RPCError(code: .unknown, message: "\(path) returned no response message")))
    }
}

/// The HTTP/2 stream of a ``RPCClientCall``.
final class ClientStream: HTTP2Stream {
    /// The error for a call that the server did not process, which is safe to retry.
    static let refused = RPCError(
        code: .unavailable, message: "the server has too many concurrent calls")

    private static let acceptedHeader = "\(IdentityHeader.accepted)"
    private static let refusedHeader = "\(IdentityHeader.refused)"

    private var call: RPCClientCall?
    private weak var connection: RPCClientConnection?
    private var httpStatus = ""
    private var status: Int?
    private var message = ""
    /// Whether the call asks the server for its identity, and has no answer yet.
    private var awaitsIdentity: Bool
    private var statement: (address: String, isAccepted: Bool)?
    /// The connection's count of reads when the call began.
    private let readsAtStart: UInt64

    init(id: Int32, connection: RPCClientConnection, call: RPCClientCall, awaitsIdentity: Bool) {
        self.awaitsIdentity = awaitsIdentity
        readsAtStart = connection.reads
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
        case ClientStream.acceptedHeader: statement = (text, true)
        case ClientStream.refusedHeader: statement = (text, false)
        default: break
        }
    }

    override func headEnded(isLast: Bool) {
        guard exchange(&awaitsIdentity, with: false), let call, let connection else { return }
        guard let statement, !statement.isAccepted else {
            return connection.peer.noteAccepted(
                expecting: call.identity, statement: statement?.address)
        }
        let reason = connection.peer.noteRefused(
            expecting: call.identity, statement: statement.address)
        connection.retire()
        call.end(RPCError(code: .unavailable, message: reason))
    }

    /// Has the connection checked if nothing has arrived on it during the whole call.
    func timedOut() {
        if connection?.reads == readsAtStart { connection?.retireIfSilent() }
    }

    override func received(_ message: [UInt8]) { call?.receive(message) }

    override func consumed(_ count: Int) {
        if call?.inbox?.mayReopenWindow(count) != false { super.consumed(count) }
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
