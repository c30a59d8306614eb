/// A gRPC method with one request and one response.
public struct UnaryMethod<Request: WireMessage, Response: WireMessage>: Sendable {
    /// The name on the wire: `/package.Service/Method`.
    public let path: String

    /// Creates a descriptor for the method at `path`.
    public init(_ path: String) { self.path = path }
}

/// A gRPC method with one request and a stream of responses.
public struct ServerStreamingMethod<Request: WireMessage, Response: WireMessage>: Sendable {
    /// The name on the wire: `/package.Service/Method`.
    public let path: String

    /// Creates a descriptor for the method at `path`.
    public init(_ path: String) { self.path = path }
}

/// A gRPC method with a stream of requests and one response.
public struct ClientStreamingMethod<Request: WireMessage, Response: WireMessage>: Sendable {
    /// The name on the wire: `/package.Service/Method`.
    public let path: String

    /// Creates a descriptor for the method at `path`.
    public init(_ path: String) { self.path = path }
}

/// A gRPC method that streams in both directions.
public struct BidirectionalMethod<Request: WireMessage, Response: WireMessage>: Sendable {
    /// The name on the wire: `/package.Service/Method`.
    public let path: String

    /// Creates a descriptor for the method at `path`.
    public init(_ path: String) { self.path = path }
}
