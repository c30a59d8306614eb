public import Model
public import RPC
public import ReplicaControl

extension PeerError: RPCErrorConvertible {
    /// The gRPC status code for this error.
    ///
    /// It is never `INTERNAL`, which makes a SeaweedFS client drop its connection.
    public var rpcErrorCode: RPCError.Code {
        switch kind {
        case .notFound: .notFound
        case .refused: .failedPrecondition
        case .failed: .unknown
        case .unreachable: .unavailable
        }
    }

    /// The gRPC status message.
    public var rpcErrorMessage: String { description }

    /// Classifies the error of a failed call to `peer`.
    public init(_ error: any Error, from peer: PeerAddress) {
        switch error {
        case let error as PeerError: self = error
        case let error as RPCError: self.init(error, from: peer)
        case is CancellationError: self.init(.unreachable, "\(peer): the call was cancelled")
        default: self.init(.unreachable, "\(peer): \(error)")
        }
    }

    private init(_ error: RPCError, from peer: PeerAddress) {
        let kind: Kind =
            switch error.code {
            case .notFound: .notFound
            case .unavailable, .deadlineExceeded, .cancelled: .unreachable
            case .failedPrecondition, .unimplemented, .invalidArgument, .alreadyExists,
                .permissionDenied, .unauthenticated, .outOfRange:
                .refused
            default: .failed
            }
        let text =
            switch error.code {
            case .deadlineExceeded: "deadline exceeded"
            case .unavailable: "unavailable: " + error.message
            default: error.message
            }
        self.init(kind, "\(peer): \(text.isEmpty ? "\(error.code)" : text)")
    }
}

extension StepError {
    /// Converts the failure of a call that the current task has made.
    package init(call error: PeerError) {
        let kind: Kind =
            switch error.kind {
            case .notFound: .notFound
            case .refused: .refused
            case .failed: .failed
            case .unreachable: Task.isCancelled ? .cancelled : .unreachable
            }
        self.init(kind, error.description)
    }
}
