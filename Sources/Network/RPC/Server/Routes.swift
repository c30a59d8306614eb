public import Access
public import Sockets
public import WireMessages

/// A set of gRPC method handlers.
public protocol RPCService: Sendable {
    /// Registers the service's methods; unregistered methods fail with `UNIMPLEMENTED`.
    func register(in routes: inout RPCRoutes)
}

/// Maps gRPC methods to their handlers and required permissions.
public struct RPCRoutes: Sendable {
    typealias Bytes = [UInt8]

    enum Handler: Sendable {
        /// One request and one response.
        case unary(@Sendable (Bytes, ServerContext) async throws -> WireParts)
        /// One request and a stream of responses.
        case responses(@Sendable (Bytes, Outbox, ServerContext) async throws -> Void)
        /// Streams in both directions.
        case stream(@Sendable (Inbox, Outbox, ServerContext) async throws -> Void)
    }

    /// The handlers by `:path`.
    private(set) var handlers: [String: Handler] = [:]
    /// The required permissions by `:path`.
    private(set) var permissions: [String: Permission] = [:]
    /// Authorizes calls; if `nil`, all calls are allowed.
    public var gate: RPCGate?
    /// Refuses calls that were meant for another server; if `nil`, the server states no identity.
    public var identity: LocalIdentity?
    /// The methods whose callers are logged.
    package var adminChanges: AdminChanges?

    /// Calls `register`, and requires `permission` for the methods that it adds.
    ///
    /// If there is a ``gate``, methods that were added without a permission are always denied.
    public mutating func requiring(_ permission: Permission, _ register: (inout RPCRoutes) -> Void)
    {
        var added = RPCRoutes()
        register(&added)
        for (path, handler) in added.handlers {
            handlers[path] = handler
            permissions[path] = added.permissions[path] ?? permission
        }
    }

    /// Registers a unary method.
    public mutating func unary<Request, Response>(
        _ method: UnaryMethod<Request, Response>,
        _ respond: @escaping @Sendable (Request, ServerContext) async throws -> Response
    ) {
        handlers[method.path] = .unary { bytes, context in
            try await respond(Request(call: bytes), context).framed
        }
    }

    /// Registers a unary method that encodes its response itself, in parts.
    package mutating func unaryInParts<Request, Response>(
        _ method: UnaryMethod<Request, Response>,
        _ respond: @escaping @Sendable (Request, RPCPartWriter, ServerContext) async throws -> Void
    ) {
        handlers[method.path] = .responses { bytes, outbox, context in
            try await respond(Request(call: bytes), RPCPartWriter(outbox: outbox), context)
        }
    }

    /// Registers a server-streaming method.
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

    /// Registers a client-streaming method.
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

    /// Registers a bidirectional streaming method.
    ///
    /// `limit` caps the number of fields in each request message.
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

/// Synchronous handlers that serve small unary calls without creating a task.
///
/// A fast handler declines a call that would wait or fail. The handler in ``RPCRoutes`` then serves
/// the call, so the two handlers must behave identically.
public struct FastPath: Sendable {
    struct Method: Sendable {
        let requestBytes: Int
        let respond: @Sendable ([UInt8], Caller) -> WireParts?
    }

    /// The handlers by `:path`.
    private(set) var methods: [String: Method] = [:]

    /// Creates an empty set of handlers.
    public init() {}

    /// Registers a handler for requests of up to `requestBytes`.
    ///
    /// `respond` returns `nil` to decline a request. It runs on an event loop and must not block.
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

/// The metadata of an incoming call.
public struct ServerContext: Sendable {
    /// The client's address, such as `ipv4:10.1.2.3:4567` or `ipv6:[fd00::1]:4567`.
    public let remotePeer: String
    /// The client's identity, for the access policy.
    public internal(set) var caller: Caller
    /// Whether the client uses Go's gRPC library, as SeaweedFS's servers and tools do.
    ///
    /// Those programs have no other way to identify themselves, and know none of weed's fields.
    package var isSeaweedFS = false
    /// Pings the client of a call with streamed requests, and returns whether the call is still open.
    ///
    /// The connection of a client that does not answer within three seconds is closed.
    package internal(set) var probeClient: (@Sendable () async -> Bool)?

    /// Creates the context for a client.
    public init(address: String, port: Int, hasCertificate: Bool = false) {
        caller = Caller(address, hasCertificate: hasCertificate)
        remotePeer = address.contains(":") ? "ipv6:[\(address)]:\(port)" : "ipv4:\(address):\(port)"
    }
}

/// Marks a call that one master forwarded to another.
///
/// A marked call is never forwarded again, which prevents loops while masters disagree about the
/// leader.
public enum ForwardedCall {
    static let key = "x-weed-forwarded"

    @TaskLocal static var isSet = false

    /// Whether the current task is handling a forwarded call.
    public static var isMarked: Bool { isSet }
}
