/// How a call failed, as gRPC names it.
public struct RPCError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The kind of failure; the numbers are those on the wire.
    public enum Code: Int, Sendable {
        /// The caller gave up.
        case cancelled = 1
        /// Anything that has no kind of its own.
        case unknown = 2
        /// The request makes no sense, whatever the state of the server.
        case invalidArgument = 3
        /// Time ran out.
        case deadlineExceeded = 4
        /// What was asked for does not exist.
        case notFound = 5
        /// What was to be made exists.
        case alreadyExists = 6
        /// The caller may not do this.
        case permissionDenied = 7
        /// Something is used up: memory, places, time.
        case resourceExhausted = 8
        /// The state of the server does not allow it.
        case failedPrecondition = 9
        /// Somebody else was faster.
        case aborted = 10
        /// Beyond the end.
        case outOfRange = 11
        /// The server does not have this method.
        case unimplemented = 12
        /// Something is broken; a Go caller gives the connection up.
        case internalError = 13
        /// Nobody answers; trying again may help.
        case unavailable = 14
        /// Bytes are lost or damaged.
        case dataLoss = 15
        /// Nobody knows who calls.
        case unauthenticated = 16
    }

    /// The kind of failure.
    public var code: Code
    /// What happened, for people.
    public var message: String

    /// A failure with its reason.
    public init(code: Code, message: String) {
        self.code = code
        self.message = message
    }

    /// The kind and the reason.
    public var description: String { "\(code): \(message)" }
}

/// An error that knows what a caller is to hear of it.
public protocol RPCErrorConvertible: Error {
    /// The kind of failure.
    var rpcErrorCode: RPCError.Code { get }
    /// The reason.
    var rpcErrorMessage: String { get }
}

extension RPCError {
    /// What a caller hears of an error.
    public init(_ error: some RPCErrorConvertible) {
        self.init(code: error.rpcErrorCode, message: error.rpcErrorMessage)
    }

    /// What a caller hears of any error that a method throws.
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
