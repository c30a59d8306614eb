/// Why a request to another server has no usable answer.
///
/// The description names the server and what happened.
public enum ClientError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The address is not `host:port`.
    case address(String)
    /// No connection could be made: nothing of the request reached the server.
    case connect(String, reason: String)
    /// The connection ended before the answer was complete.
    case closed(String)
    /// Nothing moved for the time allowed.
    case timedOut(String, seconds: Int64)
    /// The answer is not HTTP this client reads.
    case malformed(String, reason: String)
    /// The answer is larger than was allowed.
    case tooLarge(String, limit: UInt64)
    /// Too many requests to that server wait already.
    case overloaded(String, limit: Int)
    /// The body of the request could not be provided.
    case body(String, reason: String)
    /// The server sent us to where we cannot go.
    case redirected(String, reason: String)
    /// The caller gave up.
    case cancelled(String)

    /// Whether nothing of the request can have reached the server.
    public var isBeforeSending: Bool {
        switch self {
        case .address, .connect, .overloaded: true
        default: false
        }
    }

    /// What happened, and with which server.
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
