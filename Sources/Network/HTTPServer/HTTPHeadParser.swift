public import Bytes

/// Why a request head was refused.
public enum HeadError: Error, Sendable, Equatable, CustomStringConvertible {
    /// More bytes or lines than allowed.
    case tooLarge
    /// The head violates RFC 9112, for the given reason.
    case malformed(StaticReason)
    /// A version other than HTTP/1.0 and HTTP/1.1.
    case unsupportedVersion
    /// A transfer coding other than `chunked`.
    case unsupportedTransferCoding
    /// An `Expect` other than `100-continue`.
    case unsupportedExpectation
    /// The head did not come in time.
    case timedOut

    /// The status of the error response.
    public var status: HTTPStatus {
        switch self {
        case .tooLarge: 431
        case .malformed: 400
        case .unsupportedVersion: 505
        case .unsupportedTransferCoding: 501
        case .unsupportedExpectation: 417
        case .timedOut: 408
        }
    }

    /// The message of the error response.
    public var description: String {
        switch self {
        case .tooLarge: "request head too large"
        case .malformed(let reason): "malformed request: \(reason.rawValue)"
        case .unsupportedVersion: "unsupported HTTP version: use HTTP/1.1"
        case .unsupportedTransferCoding: "unsupported transfer coding: use chunked"
        case .unsupportedExpectation: "unsupported expectation: use 100-continue"
        case .timedOut: "request head not received in time"
        }
    }

    /// What makes a head malformed.
    public enum StaticReason: String, Sendable {
        case requestLine = "request line"
        case target = "request target"
        case lineEnd = "line not ended by CR LF"
        case headerName = "header name"
        case headerValue = "control byte in a header value"
        case folding = "folded header line"
        case contentLength = "Content-Length"
        case contentLengthTwice = "more than one Content-Length"
        case lengthAndChunks = "Content-Length and Transfer-Encoding together"
        case chunksInHTTP10 = "Transfer-Encoding in HTTP/1.0"
        case host = "exactly one Host header is needed"
    }
}

/// The result of parsing a request head.
public enum HeadResult: Sendable {
    /// The head is not complete yet.
    case incomplete
    /// A request; its head takes the first `length` readable bytes.
    case head(HTTPRequest, length: Int)
    /// The head is invalid, and the connection must be closed.
    case failure(HeadError)
}

/// An incremental, single-pass parser for a request head (the request line and headers).
///
/// After `incomplete`, call it again with more bytes appended to the same buffer. It resumes where
/// it stopped, so a head that arrives byte by byte is still parsed in linear time.
public struct HTTPHeadParser: Sendable {
    enum Phase { case start, method, target, version, line, name, value, lineFeed, end, done }

    let limit: Int
    var phase = Phase.start
    // All positions count from the buffer's reader index.
    var index = 0
    var lineStart = 0
    var method = 0..<0
    var target = 0..<0
    var question: Int?
    var headersStart = 0
    var headersEnd = 0
    var name = 0..<0
    var valueStart = 0
    var lines = 0
    var fields = HeadFields()

    /// A parser for one head of at most `limit` bytes.
    public init(limit: Int = Limits().headBytes) { self.limit = limit }

    /// Parses a head from the start of `buffer` with a new parser, without moving the reader index.
    public static func parse(
        _ buffer: ByteBuffer, limit: Int = Limits().headBytes
    ) -> HeadResult {
        var parser = HTTPHeadParser(limit: limit)
        return parser.parse(buffer)
    }

    /// Resumes parsing; `buffer` must start with the bytes passed to earlier calls.
    public mutating func parse(_ buffer: ByteBuffer) -> HeadResult {
        let bytes = buffer.readableBytesUInt8Span
        do throws(HeadError) {
            guard try isComplete(bytes) else { return .incomplete }
        } catch {
            return .failure(error)
        }
        guard let head = buffer.getSlice(at: buffer.readerIndex, length: index) else {
            return .incomplete
        }
        return .head(request(bytes, head: head), length: index)
    }

    /// Resumes parsing and returns whether the head is complete, in which case `index` is its
    /// length.
    ///
    /// `bytes` must start with the bytes passed to earlier calls.
    mutating func isComplete(_ bytes: borrowing Span<UInt8>) throws(HeadError) -> Bool {
        guard try advance(bytes) else {
            guard bytes.count <= limit else { throw .tooLarge }
            return false
        }
        guard index <= limit else { throw .tooLarge }
        try fields.finish()
        return true
    }

    /// Builds the request once its head is completely parsed; `head` must hold the same bytes as
    /// `bytes`.
    func request(_ bytes: borrowing Span<UInt8>, head: ByteBuffer) -> HTTPRequest {
        var layout = HeadLayout()
        layout.methodStart = UInt32(truncatingIfNeeded: method.lowerBound)
        layout.methodLength = UInt8(truncatingIfNeeded: method.count)
        layout.method = MethodCode(bytes, method)
        let (path, query) = splitTarget(bytes)
        layout.pathStart = UInt32(truncatingIfNeeded: path.lowerBound)
        layout.pathEnd = UInt32(truncatingIfNeeded: path.upperBound)
        layout.queryStart = UInt32(truncatingIfNeeded: query.lowerBound)
        layout.queryEnd = UInt32(truncatingIfNeeded: query.upperBound)
        layout.headersStart = UInt32(truncatingIfNeeded: headersStart)
        layout.headersEnd = UInt32(truncatingIfNeeded: headersEnd)
        layout.contentLength = fields.contentLength ?? HeadLayout.noLength
        layout.initials = fields.initials
        layout.isChunked = fields.isChunked
        layout.keepAlive = fields.keepAlive
        layout.isHTTP10 = fields.isHTTP10
        layout.expectsContinue = fields.expectsContinue && !fields.isHTTP10
        return HTTPRequest(head: head, layout: layout, names: fields.names)
    }

    /// Returns the path and query ranges of the target, skipping an `http://host` prefix.
    private func splitTarget(_ bytes: borrowing Span<UInt8>) -> (Range<Int>, Range<Int>) {
        let pathEnd = question ?? target.upperBound
        let query = question.map { $0 + 1..<target.upperBound } ?? pathEnd..<pathEnd
        guard bytes[target.lowerBound] != 0x2f else { return (target.lowerBound..<pathEnd, query) }
        var index = target.lowerBound
        while index + 3 <= pathEnd, bytes[index] != 0x2f {
            if bytes[index] == 0x3a, bytes[index + 1] == 0x2f, bytes[index + 2] == 0x2f {
                var slash = index + 3
                while slash < pathEnd, bytes[slash] != 0x2f { slash += 1 }
                // An empty path means "/", so point the range at the second slash of "//".
                return slash < pathEnd ? (slash..<pathEnd, query) : (index + 2..<index + 3, query)
            }
            index += 1
        }
        return (target.lowerBound..<pathEnd, query)
    }
}
