public import Bytes
public import HTTPServer

/// One request to another server.
public struct ClientRequest {
    /// The ways to supply a request body.
    public enum Body {
        /// No body, or a body that is already appended to `head`.
        case none
        /// A body in memory, followed by a short suffix.
        case bytes(ByteBuffer, tail: ByteBuffer)
        /// A body that the client pulls piece by piece, on the event loop.
        case source(any BodySource)
        /// A body that the caller pushes piece by piece with ``ClientCall/receive(_:)``.
        case pushed(isChunked: Bool)
    }

    /// The server's `host:port`.
    public var address: String
    /// Request line, header lines and the empty line, complete with `Host` and the framing of the
    /// body; see ``head(_:_:to:headers:)``.
    public var head: ByteBuffer
    /// The request body.
    public var body: Body
    /// Whether this is a HEAD request, whose response never has a body.
    public var isHead = false
    /// The id or advertised address of the server that the request is meant for.
    ///
    /// If another server answers, the request has no effect and fails with ``ClientError/connect``.
    public var identity: String?
    /// Whether the request is made on behalf of a client, which may be slow or one of very many.
    ///
    /// Such requests have connections of their own, so that they never delay the cluster's work.
    public var isForClient = false
    /// Whether the request must not be sent again, even if its connection turns out to be closed.
    package var isSentOnce = false
    /// The inactivity timeout.
    public var timeout = Duration.seconds(30)
    /// The shorter timeout that applies while the server answers no ping; `nil` sends none.
    ///
    /// A request that has not left yet then fails at once. Set this only if another server can take over.
    package var silenceTimeout: Duration?

    /// The maximum number of redirects to follow; with 0, the caller gets the 3xx response.
    ///
    /// A request with a body never follows redirects.
    public var redirects = 0
    /// The number of redirects followed so far.
    var followed = 0

    /// Creates a request.
    public init(address: String, head: ByteBuffer, body: Body = .none) {
        self.address = address
        self.head = head
        self.body = body
    }

    /// Serializes a request line and headers, dropping CR, LF and NUL from header values.
    public static func head(
        _ method: String, _ path: String, to address: String,
        headers: [(name: String, value: String)] = []
    ) -> ByteBuffer {
        var head = ByteBuffer()
        head.reserveCapacity(minimumWritableBytes: 256)
        for text in [method, " ", path, " HTTP/1.1\r\nHost: ", address, "\r\n"] {
            head.writeString(text)
        }
        for (name, value) in headers { addLine(name, value, to: &head) }
        head.writeStaticString("\r\n")
        return head
    }

    /// Appends a header line, dropping CR, LF and NUL from the value.
    public static func addLine(_ name: String, _ value: String, to head: inout ByteBuffer) {
        head.writeString(name)
        head.writeStaticString(": ")
        if value.utf8.contains(where: { $0 == 0x0d || $0 == 0x0a || $0 == 0 }) {
            head.writeBytes(value.utf8.filter { $0 != 0x0d && $0 != 0x0a && $0 != 0 })
        } else {
            head.writeString(value)
        }
        head.writeStaticString("\r\n")
    }

    /// Returns ``head`` with one more header line, directly after the request line.
    func head(adding name: StaticString, _ value: String) -> ByteBuffer {
        var rest = head
        let end = HeaderLine(head.readableBytesUInt8Span, from: 0)?.next ?? 0
        guard let line = rest.readSlice(length: end) else { return head }
        var result = ByteBuffer(capacity: head.readableBytes + 128)
        result.writeImmutableBuffer(line)
        ClientRequest.addLine("\(name)", value, to: &result)
        result.writeImmutableBuffer(rest)
        return result
    }

    /// Whether the request can be resent from the start.
    var isRepeatable: Bool {
        switch body {
        case .none, .bytes: !isSentOnce
        case .source, .pushed: false
        }
    }
}

/// A complete response in memory.
public struct ClientResponse: Sendable {
    /// Status and header lines.
    public var head: ResponseHead
    /// The body.
    public var body: ByteBuffer

    /// Creates a response.
    public init(head: ResponseHead, body: ByteBuffer) {
        self.head = head
        self.body = body
    }

    /// The status code.
    public var status: Int { head.status }
}

/// Receives a response as it arrives.
///
/// All methods run on the event loop. The last call is either ``end()`` or ``failed(_:)``.
public protocol ResponseReceiver: AnyObject {
    /// Called with the status and headers, before the body.
    func begin(_ head: ResponseHead)
    /// Called with each piece of the body, which is never empty.
    func receive(_ piece: ByteBuffer)
    /// Called when the response is complete.
    func end()
    /// Called when the request fails, possibly in the middle of the response.
    func failed(_ error: ClientError)
    /// Called when more of the request body can be pushed.
    func canTakeMore()
    /// Called when the server sends `100 Continue`.
    func receivedContinue()
}

extension ResponseReceiver {
    /// Does nothing.
    public func canTakeMore() {}
    /// Does nothing.
    public func receivedContinue() {}
}
