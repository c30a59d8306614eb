package import Sockets
public import WireMessages

/// Makes calls to one server.
public struct RPCClient: Sendable {
    let channel: OnLoop<ClientChannel>
    /// The timeout of each call; `nil` for long-lived streams.
    let timeout: Duration?
    /// The identity of the server that the calls are meant for; see `PeerAddress.identity`.
    var identity: String?

    /// The maximum number of attempts at a unary call that fails with `REFUSED_STREAM`.
    private static let attempts = 8

    package init(channel: OnLoop<ClientChannel>, timeout: Duration?, identity: String? = nil) {
        self.channel = channel
        self.timeout = timeout
        self.identity = identity
    }

    /// Makes a unary call without creating a task; `completion` is called once, and must not block.
    package func send<Request, Response>(
        _ method: UnaryMethod<Request, Response>, _ request: Request,
        completion: @escaping @Sendable (Result<Response, any Error>) -> Void
    ) {
        let bytes = request.framed
        channel.run {
            let call = RPCClientCall(
                path: method.path, timeout: timeout, isForwarded: false, request: bytes,
                loop: channel.loop, identity: identity)
            call.completion = { result in completion(Result { try Response(call: result.get()) }) }
            $0.start(call)
        }
    }

    /// Sends a request and returns the response.
    ///
    /// A master sets `isForwarded` when it forwards a call, so that the next master does not do so
    /// again.
    public func unary<Request, Response>(
        _ method: UnaryMethod<Request, Response>, _ request: Request, isForwarded: Bool = false
    ) async throws -> Response {
        let bytes = request.framed
        var pause = Duration.milliseconds(1)
        for _ in 1..<RPCClient.attempts {
            do {
                return try await single(method.path, bytes, isForwarded)
            } catch let error as RPCError where error == ClientStream.refused {
                try await Task.sleep(for: pause * Double.random(in: 0.5...1))
                pause *= 2
            }
        }
        return try await single(method.path, bytes, isForwarded)
    }

    private func single<Response: WireMessage>(
        _ path: String, _ request: WireParts, _ isForwarded: Bool
    ) async throws -> Response {
        let call = OpenCall(self, path, request: request, isForwarded: isForwarded)
        return try await call.whileOpen {
            var response: Response?
            for try await message in RPCAsyncSequence<Response>(inbox: call.inbox) {
                response = message
            }
            guard let response else {
                throw RPCError(code: .unknown, message: "\(path) returned no response message")
            }
            return response
        }
    }

    /// Sends a request and passes the responses to `body`; the call ends when `body` returns.
    public func serverStreaming<Request, Response, R: Sendable>(
        _ method: ServerStreamingMethod<Request, Response>, _ request: Request,
        _ body: (RPCAsyncSequence<Response>) async throws -> R
    ) async throws -> R {
        let call = OpenCall(self, method.path, request: request.framed)
        return try await call.whileOpen { try await body(RPCAsyncSequence(inbox: call.inbox)) }
    }

    /// Makes a bidirectional streaming call, running `requests` and `responses` concurrently.
    ///
    /// The stream is half-closed when `requests` returns, and the call ends when `responses`
    /// returns. If `requests` throws, the response sequence throws that error. For `isForwarded`,
    /// see ``unary(_:_:isForwarded:)``.
    public func bidirectional<Request, Response, R: Sendable>(
        _ method: BidirectionalMethod<Request, Response>, isForwarded: Bool = false,
        requests: @escaping @Sendable (RPCWriter<Request>) async throws -> Void,
        responses: (RPCAsyncSequence<Response>) async throws -> R
    ) async throws -> R {
        let call = OpenCall(self, method.path, request: nil, isForwarded: isForwarded)
        return try await call.whileOpen {
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask {
                    do {
                        try await requests(RPCWriter(outbox: call.outbox))
                        call.finish()
                    } catch {
                        call.end(error)
                    }
                }
                defer { group.cancelAll() }
                return try await responses(RPCAsyncSequence(inbox: call.inbox))
            }
        }
    }
}

/// A thread-safe handle to a ``RPCClientCall``.
private struct OpenCall: Sendable {
    let inbox: Inbox
    let outbox: Outbox
    private let call: OnLoop<RPCClientCall>

    /// Sends the call.
    init(_ client: RPCClient, _ path: String, request: WireParts?, isForwarded: Bool = false) {
        let loop = client.channel.loop
        let call = OnLoop(
            RPCClientCall(
                path: path, timeout: client.timeout, isForwarded: isForwarded, request: request,
                loop: loop, identity: client.identity), on: loop)
        let inbox = Inbox { count in call.run { $0.release(count) } }
        let outbox = Outbox { call.run { $0.fetch() } }
        self.call = call
        self.inbox = inbox
        self.outbox = outbox
        client.channel.run { channel in
            call.here.attach(inbox, request == nil ? outbox : nil)
            channel.start(call.here)
        }
    }

    /// Half-closes the stream.
    func finish() { call.run { $0.finish() } }

    func end(_ error: any Error) { call.run { $0.end(error) } }

    /// Runs `body`, and ends the call when `body` finishes or the task is cancelled.
    func whileOpen<R: Sendable>(_ body: () async throws -> R) async throws -> R {
        defer { call.run { $0.end(CancellationError()) } }
        return try await withTaskCancellationHandler(operation: body) {
            call.run { $0.end(CancellationError()) }
        }
    }
}
