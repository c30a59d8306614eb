/// The size limits and timeouts of an HTTP server.
public struct Limits: Sendable {
    /// The maximum size of a head (request line and headers); a larger one gets status 431.
    public var headBytes = 64 << 10
    /// The timeout for receiving a head, from its first byte; a slower one gets status 408.
    public var headTimeout = Duration.seconds(10)
    /// Time a connection may stay idle between requests; a client may pause a response as long.
    public var idleTimeout = Duration.seconds(30)
    /// How long a request body may make no progress, and the least time that a response may.
    public var stallTimeout = Duration.seconds(30)
    /// How long idle connections stay open at shutdown, so that requests in transit do not fail.
    public var lastRequestTime = Duration.milliseconds(50)
    /// The maximum number of open connections from clients; further ones get status 503.
    public var connections = 16_384
    /// The maximum number of unread body bytes to discard before closing the connection instead.
    public var drainBytes = 1 << 20

    /// Whether a request without a body gets the `100 Continue` that it expects, as AWS's clients need.
    package var continuesWithoutBody = false

    /// Creates the default limits.
    public init() {}

    /// `idleTimeout` in seconds.
    public var idleSeconds: Int {
        get { idleTimeout.wholeSeconds }
        set { idleTimeout = .seconds(newValue) }
    }

    /// The maximum number of header lines; a request with more gets status 431.
    static let headerLines = 1_000
    /// The largest request body collected in one buffer, even if the request handler allows more.
    static let collectedBytes: UInt64 = 1 << 30
    /// The maximum buffer size to allocate for a request body before it arrives, however large its
    /// `Content-Length` is.
    static let announcedBytes = 9 << 20
    /// The largest response body that is joined to its head, so that both are sent in one write.
    static let joinedBytes = 32 << 10
    /// The largest response body that is copied out of its record buffer, the buffer into which the
    /// needle was read from disk.
    ///
    /// A larger body is sent without copying: the response head is written into the record buffer,
    /// in front of the body.
    static let copiedBytes = 4 << 10
    /// The space reserved for the response head at the front of a record buffer.
    static let headRoom = 1 << 10
    /// The size of the segments in which a large body is sent.
    static let segmentBytes = 4 << 20
    /// The amount of pipelined response data that is batched into one write.
    static let gatheredBytes = 64 << 10
    /// How long the client has to read the last response before the connection is closed.
    static let lingerTimeout = Duration.seconds(2)
    /// The time after which a body that is still being collected counts as slow.
    static let collectTimeout = Duration.seconds(1)

    /// The interval of timeout checks: one second, or less if a timeout is short.
    var sweepInterval: Duration {
        let shortest = min(headTimeout, min(idleTimeout, stallTimeout))
        return min(.seconds(1), max(.milliseconds(10), shortest / 4))
    }
}

extension Duration {
    fileprivate var wholeSeconds: Int { Int(clamping: components.seconds) }
}
