/// Why there is no connection to another master's address.
public enum ContactFailure: Error, Sendable, Hashable, CustomStringConvertible {
    /// No process listens there.
    case refused
    /// The name could not be resolved.
    case lookup(String)
    /// A master there has closed the connection, and has given this reason.
    case rejected(String)
    case other(String)

    /// The reason for status messages.
    public var description: String {
        switch self {
        case .refused: "refused"
        case .lookup(let reason): "name lookup: \(reason)"
        case .rejected(let reason): "remote error: \(reason)"
        case .other(let reason): reason
        }
    }
}
