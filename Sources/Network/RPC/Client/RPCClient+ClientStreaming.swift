package import WireMessages

extension RPCClient {
    /// Sends the messages that `requests` writes, and returns the response.
    package func clientStreaming<Request, Response>(
        _ method: ClientStreamingMethod<Request, Response>,
        requests: @escaping @Sendable (RPCWriter<Request>) async throws -> Void
    ) async throws -> Response {
        try await bidirectional(
            BidirectionalMethod<Request, Response>(method.path), requests: requests
        ) { responses in
            for try await response in responses { return response }
            throw RPCError(code: .unknown, message: "\(method.path) returned no response message")
        }
    }
}
