public import Access
public import WireMessages

/// Something that answers calls.
public protocol RPCService: Sendable {
    /// Names its methods; one that nobody names is answered `UNIMPLEMENTED`.
    func register(in routes: inout RPCRoutes)
}

/// Who answers which method.
public struct RPCRoutes: Sendable {
    typealias Bytes = [UInt8]

    enum Handler: Sendable {
        /// One message for one.
        case unary(@Sendable (Bytes, ServerContext) async throws -> Bytes)
        /// Any number of messages for one.
        case responses(@Sendable (Bytes, Outbox, ServerContext) async throws -> Void)
        /// Both sides send any number.
        case stream(@Sendable (Inbox, Outbox, ServerContext) async throws -> Void)
    }

    /// By what stands in `:path`.
    private(set) var handlers: [String: Handler] = [:]
    /// What callers need, by the same paths.
    private(set) var permissions: [String: Permission] = [:]
    /// Decides who has a permission; without a gate everybody may call.
    public var gate: RPCGate?

    /// Declares the permission of the methods that `register` adds; a gate denies all others.
    public mutating func requiring(_ permission: Permission, _ register: (inout RPCRoutes) -> Void)
    {
        var added = RPCRoutes()
        register(&added)
        for (path, handler) in added.handlers {
            handlers[path] = handler
            permissions[path] = added.permissions[path] ?? permission
        }
    }

    /// A method that answers one message with one.
    public mutating func unary<Request, Response>(
        _ method: UnaryMethod<Request, Response>,
        _ respond: @escaping @Sendable (Request, ServerContext) async throws -> Response
    ) {
        handlers[method.path] = .unary { bytes, context in
            try await respond(Request(call: bytes), context).framed
        }
    }

    /// A method that answers one message with any number.
    public mutating func serverStreaming<Request, Response>(
        _ method: ServerStreamingMethod<Request, Response>,
        _ respond:
            @escaping @Sendable (Request, RPCWriter<Response>, ServerContext) async throws -> Void
    ) {
        handlers[method.path] = .responses { bytes, outbox, context in
            let request = try Request(call: bytes)
            outbox.open()
            try await respond(request, RPCWriter(outbox: outbox), context)
        }
    }

    /// A method that answers any number of messages with one.
    public mutating func clientStreaming<Request, Response>(
        _ method: ClientStreamingMethod<Request, Response>,
        _ respond:
            @escaping @Sendable (RPCAsyncSequence<Request>, ServerContext) async throws -> Response
    ) {
        handlers[method.path] = .stream { inbox, outbox, context in
            let result = try await respond(RPCAsyncSequence(inbox: inbox, limit: nil), context)
            outbox.open()
            try await RPCWriter(outbox: outbox).write(result)
        }
    }

    /// A method whose both sides send any number of messages.
    public mutating func bidirectional<Request, Response>(
        _ method: BidirectionalMethod<Request, Response>, limit: FieldLimit? = nil,
        _ respond:
            @escaping @Sendable (
                RPCAsyncSequence<Request>, RPCWriter<Response>, ServerContext
            ) async throws -> Void
    ) {
        handlers[method.path] = .stream { inbox, outbox, context in
            outbox.open()
            try await respond(
                RPCAsyncSequence(inbox: inbox, limit: limit), RPCWriter(outbox: outbox), context)
        }
    }
}

/// Answers to small unary calls that can be given at once, without a task for each.
///
/// What it does not answer - because it must wait, because the caller is to hear of an error - is
/// answered by the method of the service instead, so both must mean the same.
public struct FastPath: Sendable {
    struct Method: Sendable {
        let requestBytes: Int
        let respond: @Sendable ([UInt8], Caller) -> [UInt8]?
    }

    /// By what stands in `:path`.
    private(set) var methods: [String: Method] = [:]

    /// Without any method.
    public init() {}

    /// Adds a method.
    ///
    /// Requests of more than `requestBytes` bytes are left to the service. `response` gives `nil` to leave a
    /// request to the service; it runs on an event loop and must not block.
    public mutating func add<Request, Response>(
        _ method: UnaryMethod<Request, Response>, requestBytes: Int,
        respond: @escaping @Sendable (Request, Caller) -> Response?
    ) {
        methods[method.path] = Method(requestBytes: requestBytes) { bytes, caller in
            guard let request = try? Request(serializedBytes: bytes) else { return nil }
            return respond(request, caller)?.framed
        }
    }
}

/// What a method knows of a call beside its messages.
public struct ServerContext: Sendable {
    /// Who calls: `ipv4:10.1.2.3:4567`, `ipv6:[fd00::1]:4567`.
    public let remotePeer: String
    /// What the access policy needs to know.
    public internal(set) var caller: Caller

    /// A call from an address.
    public init(address: String, port: Int, hasCertificate: Bool = false) {
        caller = Caller(address, hasCertificate: hasCertificate)
        remotePeer = address.contains(":") ? "ipv6:[\(address)]:\(port)" : "ipv4:\(address):\(port)"
    }
}

/// The mark of a call that one master passed on to another: it is not passed on again, so that none
/// goes round in circles while masters are not of one mind who leads.
public enum ForwardedCall {
    static let key = "x-weed-forwarded"

    @TaskLocal static var isSet = false

    /// Whether the call that is being answered was passed on.
    public static var isMarked: Bool { isSet }
}
