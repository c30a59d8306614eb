import Access
import CNGHTTP2
import Sockets
import WireMessages

/// The server side of one gRPC call, confined to the connection's event loop.
///
/// It validates the request, runs the method's handler and sends the response.
final class ServerCall: HTTP2Stream {
    /// The minimum charge against the ``RequestMemoryBudget``, roughly a call's own size in bytes.
    private static let overhead = 2048

    private let rules: ServerRules
    private var context: ServerContext
    private let loop: Loop
    private var connection: ServerConnection?

    // These values come from the request headers.
    private var isPost = false
    /// Whether the content type is that of gRPC.
    private var isCall = false
    private var encoding = "identity"
    private var timeout: String?
    /// The answer to the call's identity check, if it has one.
    private var verdict: LocalIdentity.Verdict?

    private var method: ServerRules.Method?
    /// Whether ``admitEarly()`` has run.
    private var hasCheckedCaller = false
    /// The request of a unary or server-streaming method.
    private var request: [UInt8]?
    /// Whether at least one complete message has arrived.
    private var hasMessage = false
    /// The queue of messages for the handler, or `nil` unless the method streams its requests.
    private var inbox: Inbox?
    private var outbox: Outbox?
    private var task: Task<Void, Never>?
    private var hasSentHead = false
    private var hasResponded = false
    /// Enforces the client's `grpc-timeout`.
    private var deadline: LoopTimer?
    /// Limits the wait for an incomplete request.
    private var messageTimer: LoopTimer?
    /// Whether the request is charged against the server's memory budget.
    private var isHeld = false

    init(id: Int32, connection: ServerConnection) {
        rules = connection.rules
        context = connection.context
        loop = connection.loop
        self.connection = connection
        super.init(id: id, session: connection, isResponse: true)
    }

    // MARK: Headers

    override func field(_ name: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>) {
        func isNamed(_ other: StaticString) -> Bool {
            unsafe name.elementsEqual(
                UnsafeBufferPointer(start: other.utf8Start, count: other.utf8CodeUnitCount))
        }
        func starts(with other: StaticString) -> Bool {
            unsafe value.starts(
                with: UnsafeBufferPointer(start: other.utf8Start, count: other.utf8CodeUnitCount))
        }
        func text() -> String { unsafe String(decoding: value, as: UTF8.self) }
        guard method == nil else { return }
        switch name.count {
        case 5 where isNamed(":path"): path = text()
        case 7 where isNamed(":method"): isPost = value.count == 4 && starts(with: "POST")
        case 10 where isNamed("user-agent"): context.isSeaweedFS = starts(with: "grpc-go/")
        case 11 where isNamed(IdentityHeader.expected):
            verdict = rules.identity?.verdict(on: text())
        case 12 where isNamed("content-type"): isCall = starts(with: "application/grpc")
        case 12 where isNamed("grpc-timeout"): timeout = text()
        case 13 where isNamed("grpc-encoding"): encoding = text()
        case 16 where isNamed("x-weed-forwarded"): context.caller.isForwarded = text() == "1"
        default: break
        }
    }

    override func headEnded(isLast: Bool) {
        guard method == nil, !hasResponded else {
            // A second header block is valid only as trailers.
            if !isLast { session?.reset(id, NGHTTP2_PROTOCOL_ERROR) }
            return
        }
        guard isCall else { return refuse(with: Framing.unsupported) }
        if let verdict, !verdict.isAccepted {
            return refuse(RPCError(code: .unavailable, message: verdict.refusal))
        }
        guard isPost else {
            return refuse(
                RPCError(code: .invalidArgument, message: "gRPC requires the POST method"))
        }
        guard encoding == "identity" else {
            var trailers = Framing.trailers(
                RPCError(
                    code: .unimplemented,
                    message: "\(encoding) compression is not supported: send uncompressed messages"),
                isFirst: true)
            trailers.add("grpc-accept-encoding", "identity")
            return refuse(with: trailers)
        }
        guard let method = rules.methods[path] else {
            let name = path.prefix(RPCSettings.pathBytes)
            return refuse(
                RPCError(
                    code: .unimplemented,
                    message: path.hasPrefix("/")
                        ? "\(name.dropFirst()) is not implemented by this server"
                        : "invalid method name \"\(name)\": expected /package.Service/Method"))
        }
        self.method = method
        messageLimit = method.messageBytes
        if let timeout, let limit = Framing.duration(timeout) {
            deadline = loop.after(limit) { [weak self] in
                self?.refuse(
                    RPCError(
                        code: .deadlineExceeded,
                        message:
                            "deadline exceeded (grpc-timeout \(timeout)): increase the timeout"))
            }
        }
        if case .stream(let respond) = method.handler { begin(respond) }
        if !isLast { connection?.unfinished.append(self) }
    }

    /// Rejects an unauthorized caller without waiting for the whole request.
    private func admitEarly() {
        hasCheckedCaller = true
        guard !rules.admits(context.caller, to: path) else { return }
        let box = OnLoop(self, on: loop)
        let rules = rules
        let caller = context.caller
        let path = path
        Task(executorPreference: loop) {
            do {
                try await rules.admit(caller, to: path)
            } catch {
                let error = RPCError(thrown: error)
                box.run { $0.refuse(error) }
            }
        }
    }

    // MARK: Messages

    override func received(_ message: [UInt8]) {
        hasMessage = true
        if let inbox {
            stopWaiting()
            releaseBudget()
            inbox.add(message)
        } else if request == nil {
            request = message
            if message.count > ServerCall.overhead { connection?.unfinished.append(self) }
        } else {
            refuse(wrongCount("received more"))
        }
    }

    /// Returns the error for a call that sent no request message, or several, to a method that
    /// takes one.
    ///
    /// The gRPC specification prescribes `UNIMPLEMENTED` for this case.
    private func wrongCount(_ found: String) -> RPCError {
        RPCError(code: .unimplemented, message: "\(path) takes one message, \(found)")
    }

    override func receivedPart() { connection?.unfinished.append(self) }

    override func consumed(_ count: Int) {
        if inbox?.mayReopenWindow(count) != false { super.consumed(count) }
    }

    /// Charges a pending request to the memory budget, and starts a timeout if it is incomplete.
    ///
    /// After each socket read, the connection calls this method on the calls in its `unfinished`
    /// list. A small request that arrives in one read therefore needs neither a charge nor a timer.
    func waitForRest() {
        guard !hasResponded, let connection else { return }
        if !hasInputEnded, inbox == nil, !hasCheckedCaller { admitEarly() }
        // A request stream may be idle between messages, so its timeout applies only before the
        // first message and within a message.
        let isWaiting = !hasInputEnded && (inbox == nil || incoming.hasBegun || !hasMessage)
        let bytes = (request?.count ?? 0) + (incoming.hasBegun ? incoming.count : 0)
        guard isWaiting || bytes > ServerCall.overhead else { return }
        if isWaiting, messageTimer == nil {
            messageTimer = loop.after(.seconds(RPCSettings.messageSeconds)) { [weak self] in
                self?.messageTimedOut()
            }
        }
        isHeld = true
        let box = OnLoop(self, on: loop)
        let refusal = RequestMemoryBudget.refusal
        let isTaken = rules.room.hold(
            max(bytes, ServerCall.overhead), of: ObjectIdentifier(self),
            on: ObjectIdentifier(connection)
        ) {
            box.run { $0.refuse(refusal) }
        }
        if !isTaken { refuse(refusal) }
    }

    private func messageTimedOut() {
        let time = "\(RPCSettings.messageSeconds) seconds"
        refuse(
            RPCError(
                code: .deadlineExceeded,
                message: incoming.hasBegun
                    ? "timed out: received \(incoming.count) of \(incoming.length) bytes of a "
                        + "message in \(time)"
                    : hasMessage
                        ? "the request did not end within \(time): close the stream after its message"
                        : "timed out: no message received in \(time)"))
    }

    private func stopWaiting() {
        messageTimer?.cancel()
        messageTimer = nil
    }

    /// Returns the request's bytes to the memory budget.
    private func releaseBudget() {
        guard isHeld, let connection else { return }
        isHeld = false
        rules.room.release(ObjectIdentifier(self), on: ObjectIdentifier(connection))
    }

    override func inputEnded() {
        stopWaiting()
        guard !hasResponded, let method else { return }
        guard !incoming.hasBegun else {
            return refuse(
                RPCError(
                    code: .invalidArgument, message: "the request ends in a truncated message"))
        }
        if let inbox { return inbox.finish() }
        guard let request else {
            return refuse(wrongCount("received none"))
        }
        switch method.handler {
        case .unary(let respond):
            if let fast = method.fast, request.count <= fast.requestBytes,
                rules.admits(context.caller, needing: method.permission),
                let bytes = fast.respond(request, context.caller)
            {
                return succeed(bytes)
            }
            run { try await respond(request, $0) }
        case .responses(let respond):
            let outbox = openOutbox()
            run {
                try await respond(request, outbox, $0)
                return nil
            }
        case .stream: break
        }
    }

    // MARK: Handler

    private func begin(
        _ respond: @escaping @Sendable (Inbox, Outbox, ServerContext) async throws -> Void
    ) {
        let box = OnLoop(self, on: loop)
        let inbox = Inbox { count in box.run { $0.release(count) } }
        self.inbox = inbox
        let outbox = openOutbox()
        run { context in
            var context = context
            context.probeClient = {
                await withCheckedContinuation { waiter in
                    box.run { $0.probeClient { waiter.resume(returning: $0) } }
                }
            }
            try await respond(inbox, outbox, context)
            return nil
        }
    }

    private func probeClient(_ then: @escaping (Bool) -> Void) {
        guard let connection else { return then(false) }
        connection.probe(within: RPCSettings.probeTime) { [self] isAlive in
            if !isAlive { connection.connection.close() }
            // A client that has given up the call reset it before it answered the ping.
            then(isAlive && self.connection != nil && !hasResponded && !hasInputEnded)
        }
    }

    /// Reopens the flow-control window by `count` bytes that the inbox had withheld.
    private func release(_ count: Int) {
        super.consumed(count)
        session?.flush()
    }

    private func openOutbox() -> Outbox {
        let box = OnLoop(self, on: loop)
        let outbox = Outbox { box.run { $0.fetch() } }
        self.outbox = outbox
        return outbox
    }

    /// Runs the handler in a task that prefers this loop, which avoids waking another thread.
    private func run(_ respond: @escaping @Sendable (ServerContext) async throws -> WireParts?) {
        let box = OnLoop(self, on: loop)
        let rules = rules
        let context = context
        let path = path
        rules.register.began()
        task = Task(executorPreference: loop) {
            do {
                try await rules.admit(context.caller, to: path)
                let message =
                    context.caller.isForwarded
                    ? try await ForwardedCall.$isSet.withValue(true) { try await respond(context) }
                    : try await respond(context)
                box.run { $0.succeed(message) }
            } catch {
                let error = RPCError(thrown: error)
                box.run { $0.refuse(error) }
            }
            rules.register.ended()
        }
    }

    // MARK: Response

    private func sendHead() {
        guard !hasSentHead, !hasResponded else { return }
        hasSentHead = true
        respond(with: Framing.responseHead, hasBody: true)
        session?.flush()
    }

    private func fetch() {
        guard let outbox, !hasResponded else { return }
        for message in outbox.fetch() { send(message) }
        sendHead()
        session?.resume(id)
        session?.flush()
    }

    override func sent(_ count: Int) { outbox?.sent(count) }

    /// Ends the call with status OK.
    private func succeed(_ message: WireParts?) {
        guard !hasResponded else { return }
        if let message { send(message) }
        for message in outbox?.fetch() ?? [] { send(message) }
        end(Framing.success)
    }

    /// Ends the call with an error.
    override func refuse(_ error: RPCError) {
        guard !hasResponded else { return }
        if hasSentHead {
            for message in outbox?.fetch() ?? [] { send(message) }
            end(Framing.trailers(error, isFirst: false))
        } else {
            refuse(with: Framing.trailers(error, isFirst: true))
        }
        inbox?.finish(error)
        outbox?.end(error)
        task?.cancel()
    }

    /// Stops reading the request, and frees what has arrived of it.
    private func markResponded() {
        hasResponded = true
        stopWaiting()
        discardInput()
        request = nil
        releaseBudget()
    }

    private func end(_ trailers: HeaderList) {
        markResponded()
        finish(trailers)
        if hasSentHead {
            session?.resume(id)
        } else {
            respond(with: Framing.responseHead, hasBody: true)
        }
        session?.flush()
    }

    /// Sends a response that consists only of headers.
    private func refuse(with head: HeaderList) {
        markResponded()
        respond(with: head, hasBody: false)
        session?.flush()
    }

    private func respond(with head: HeaderList, hasBody: Bool) {
        var head = head
        if let verdict { head.add("\(verdict.header)", verdict.address) }
        session?.respond(id, head, hasBody: hasBody)
    }

    override func closed(_ code: nghttp2_error_code) {
        stopWaiting()
        releaseBudget()
        deadline?.cancel()
        task?.cancel()
        let error = RPCError(code: .unavailable, message: "the client disconnected")
        inbox?.finish(error)
        outbox?.end(error)
        // Break the reference cycles.
        inbox = nil
        outbox = nil
        task = nil
        connection = nil
    }
}
