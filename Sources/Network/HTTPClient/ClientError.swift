/// The failure of an HTTP request to another server.
///
/// The description names the server and what happened.
public enum ClientError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The address is not `host:port`.
    case address(String)
    /// No connection could be made, or another server answered: the request had no effect.
    case connect(String, reason: String)
    /// The connection closed before the response was complete.
    case closed(String)
    /// The request made no progress within its timeout.
    case timedOut(String, seconds: Int64)
    /// The response is invalid or unsupported HTTP.
    case malformed(String, reason: String)
    /// The response exceeds the size limit.
    case tooLarge(String, limit: UInt64)
    /// Too many requests are already queued for the server.
    case overloaded(String, limit: Int)
    /// The body of the request could not be provided.
    case body(String, reason: String)
    /// A redirect could not be followed.
    case redirected(String, reason: String)
    /// The request was cancelled.
    case cancelled(String)

    /// Whether the request failed before any of it was sent.
    public var isBeforeSending: Bool {
        switch self {
        case .address, .connect, .overloaded: true
        default: false
        }
    }

    /// Whether the request was refused here, because too many others are pending.
    public var isOverload: Bool { if case .overloaded = self { true } else { false } }

    /// The error message, which names the server.
    public var description: String {
        switch self {
        case .address(let address): "\"\(address)\" is not host:port"
        case .connect(let address, let reason): "\(address) cannot be reached: \(reason)"
        case .closed(let address): "\(address) closed the connection before responding"
        case .timedOut(let address, let seconds):
            "\(address) timed out after \(seconds) s"
        case .malformed(let address, let reason):
            "\(address) sent an invalid HTTP response: \(reason)"
        case .tooLarge(let address, let limit):
            "\(address) sent a response of more than \(limit) bytes"
        case .overloaded(let address, let limit):
            "too many pending requests (\(limit)) to \(address), try again"
        case .body(let address, let reason): "the request body for \(address) failed: \(reason)"
        case .redirected(let address, let reason):
            "\(address) redirects the request, and \(reason)"
        case .cancelled(let address): "the request to \(address) was cancelled"
        }
    }
}
