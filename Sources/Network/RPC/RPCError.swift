/// The gRPC status of a failed call.
public struct RPCError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The kind of failure; the numbers are those on the wire.
    public enum Code: Int, Sendable {
        /// The caller cancelled the call.
        case cancelled = 1
        /// No other code applies.
        case unknown = 2
        /// The request is invalid, regardless of the server's state.
        case invalidArgument = 3
        /// The call timed out.
        case deadlineExceeded = 4
        /// The requested entity does not exist.
        case notFound = 5
        /// The entity to be created already exists.
        case alreadyExists = 6
        /// The caller lacks the required permission.
        case permissionDenied = 7
        /// A resource limit was exceeded.
        case resourceExhausted = 8
        /// The server's state does not allow the operation.
        case failedPrecondition = 9
        /// The operation conflicted with a concurrent one.
        case aborted = 10
        /// An argument is outside the valid range.
        case outOfRange = 11
        /// The server does not have this method.
        case unimplemented = 12
        /// An internal error.
        ///
        /// A SeaweedFS client drops its connection when it receives this code.
        case internalError = 13
        /// The service is unavailable; a retry may succeed.
        case unavailable = 14
        /// Bytes are lost or damaged.
        case dataLoss = 15
        /// The caller has no valid credentials.
        case unauthenticated = 16
    }

    /// The kind of failure.
    public var code: Code
    /// The human-readable reason.
    public var message: String

    /// Creates an error.
    public init(code: Code, message: String) {
        self.code = code
        self.message = message
    }

    /// The kind and the reason.
    public var description: String { "\(code): \(message)" }
}

/// An error that maps to a gRPC status.
public protocol RPCErrorConvertible: Error {
    /// The kind of failure.
    var rpcErrorCode: RPCError.Code { get }
    /// The reason.
    var rpcErrorMessage: String { get }
}

extension RPCError {
    /// Creates the status that `error` maps to.
    public init(_ error: some RPCErrorConvertible) {
        self.init(code: error.rpcErrorCode, message: error.rpcErrorMessage)
    }

    /// Creates the status for any error thrown by a handler.
    public init(thrown error: any Error) {
        switch error {
        case let error as RPCError: self = error
        case let error as any RPCErrorConvertible: self.init(error)
        case is CancellationError:
            self.init(code: .cancelled, message: "the call was cancelled")
        default: self.init(code: .unknown, message: "\(error)")
        }
    }
}

extension RPCError {
    /// The error that ends long-lived streams after a TLS change, so that their callers reconnect.
    package static let outdatedTLS = RPCError(
        code: .unavailable, message: "the TLS settings changed")
}
