internal import Glibc

/// Bounds on what clients can make the server do.
public struct Limits: Sendable {
    /// Bytes of request line and headers; more is answered 431.
    public var headBytes = 64 << 10
    /// Time from the first byte of a head to its end; then 408 and close.
    public var headTimeout = Duration.seconds(10)
    /// Time a connection may stay idle between requests.
    public var idleTimeout = Duration.seconds(30)
    /// Time without one byte of a body, either way; then close.
    public var stallTimeout = Duration.seconds(30)
    /// How long idle connections stay open at a shutdown, for a request that is on its way: to close them
    /// would look like a failure of that.
    public var lastRequestTime = Duration.milliseconds(50)
    /// Open connections; more are closed at once.
    ///
    /// Fewer where the process may not open so many descriptors: a quarter of those it may is left to files.
    public var connections = 16_384
    /// Bytes drained from an unread body before the connection is closed instead.
    public var drainBytes = 1 << 20

    /// The defaults.
    public init() {}

    /// `headTimeout` in seconds.
    public var headSeconds: Int {
        get { headTimeout.wholeSeconds }
        set { headTimeout = .seconds(newValue) }
    }
    /// `idleTimeout` in seconds.
    public var idleSeconds: Int {
        get { idleTimeout.wholeSeconds }
        set { idleTimeout = .seconds(newValue) }
    }
    /// `stallTimeout` in seconds.
    public var stallSeconds: Int {
        get { stallTimeout.wholeSeconds }
        set { stallTimeout = .seconds(newValue) }
    }

    /// Header lines of one request; more are answered 431.
    static let headerLines = 1_000
    /// The largest body collected in one buffer, whatever limit the handler names.
    static let collectedBytes: UInt64 = 1 << 30
    /// Memory for a body that is taken on the client's word alone, within its handler's limit.
    static let announcedBytes = 9 << 20
    /// Bytes of a body that are copied behind the head, so that both leave in one write.
    static let joinedBytes = 32 << 10
    /// Bytes of a record that are copied behind the head; more has the head put in front of it.
    static let copiedBytes = 4 << 10
    /// Free bytes in front of a record, for the head.
    static let headRoom = 1 << 10
    /// Bytes handed to the socket at once from a larger body.
    static let segmentBytes = 4 << 20
    /// Bytes of answers gathered for one write.
    static let gatheredBytes = 64 << 10
    /// How long a connection is kept after its last answer for the client to read it.
    static let lingerTimeout = Duration.seconds(2)

    /// How often connections are looked at: once a second, or more often when a time is shorter.
    var sweepInterval: Duration {
        let shortest = min(headTimeout, min(idleTimeout, stallTimeout))
        return min(.seconds(1), max(.milliseconds(10), shortest / 4))
    }

    /// `connections`, as far as the process may open descriptors.
    var possibleConnections: Int {
        var limit = rlimit()
        guard unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else {
            return connections
        }
        let descriptors = Int(clamping: limit.rlim_cur)
        return min(connections, max(1, descriptors - descriptors / 4))
    }
}

extension Duration {
    fileprivate var wholeSeconds: Int { Int(clamping: components.seconds) }
}
