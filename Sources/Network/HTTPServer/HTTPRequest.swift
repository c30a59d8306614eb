public import Bytes
import Model

/// The head of one request: its request line and headers.
///
/// Copies are cheap because they share the raw bytes. Fields are decoded on demand.
public struct HTTPRequest: Sendable {
    /// The head as received: request line, header lines and the empty line.
    @usableFromInline let head: ByteBuffer
    let layout: HeadLayout
    /// A Bloom filter of the header names (see `nameBit`), which rules out most absent headers.
    @usableFromInline let names: UInt64

    /// The method.
    public var method: HTTPMethod {
        layout.method.known ?? .other(text(head.readableBytesUInt8Span, layout.methodRange))
    }

    /// The value of `Content-Length`, if present.
    public var contentLength: UInt64? {
        layout.contentLength == HeadLayout.noLength ? nil : layout.contentLength
    }
    /// Whether the body uses the chunked transfer coding.
    public var isChunked: Bool { layout.isChunked }
    /// Whether the connection stays open after the response.
    public var keepAlive: Bool { layout.keepAlive }
    /// Whether the request is HTTP/1.0.
    public var isHTTP10: Bool { layout.isHTTP10 }
    /// Whether the client waits for `100 Continue`.
    public var expectsContinue: Bool { layout.expectsContinue }

    /// Whether a body follows the head.
    public var hasBody: Bool { isChunked || (contentLength ?? 0) > 0 }

    /// Returns a bodyless copy of the request with the URL-encoded `form` prepended to its query.
    ///
    /// Bytes that are not allowed in a query are percent-encoded.
    public func movingToQuery(form: ByteBuffer) -> HTTPRequest {
        var head = head
        let start = head.readableBytes
        for byte in form.readableBytesView {
            if (0x21...0x7e).contains(byte), byte != 0x23 {
                head.writeInteger(byte)
            } else {
                PercentEncoding.escape(byte, uppercase: false) { head.writeInteger($0) }
            }
        }
        if hasQuery { head.writeString("&" + rawQuery) }
        var layout = layout
        layout.queryStart = UInt32(start)
        layout.queryEnd = UInt32(head.readableBytes)
        layout.contentLength = HeadLayout.noLength
        layout.isChunked = false
        layout.expectsContinue = false
        return HTTPRequest(head: head, layout: layout, names: names)
    }

    /// Calls `body` with the raw, undecoded path, excluding the query.
    @inlinable
    public func withPath<R, E: Error>(_ body: (Span<UInt8>) throws(E) -> R) throws(E) -> R {
        let bytes = head.readableBytesUInt8Span
        return try body(bytes.extracting(pathRange))
    }

    @usableFromInline var pathRange: Range<Int> { layout.pathRange }

    /// Calls `body` with the raw query, excluding the `?`.
    @inlinable
    public func withQuery<R, E: Error>(_ body: (Span<UInt8>) throws(E) -> R) throws(E) -> R {
        let bytes = head.readableBytesUInt8Span
        return try body(bytes.extracting(queryRange))
    }

    @usableFromInline var queryRange: Range<Int> { layout.queryRange }

    /// The path as sent.
    public var path: String {
        text(head.readableBytesUInt8Span, layout.pathRange)
    }

    /// The percent-decoded path, with invalid escapes left unchanged.
    public var decodedPath: String {
        decodingPercents(head.readableBytesUInt8Span, layout.pathRange, plusIsBlank: false)
    }

    /// The query as sent, without `?`; empty when there is none.
    public var rawQuery: String {
        text(head.readableBytesUInt8Span, layout.queryRange)
    }

    /// Whether there is a query.
    public var hasQuery: Bool { layout.queryEnd > layout.queryStart }

    /// The decoded query.
    public var query: Query {
        let bytes = head.readableBytesUInt8Span
        return Query(bytes: bytes.extracting(layout.queryRange))
    }
}

/// The offsets and flags of a parsed head.
///
/// It contains no references, so copying a request retains only the head buffer.
struct HeadLayout: Sendable, BitwiseCopyable {
    /// The value of `contentLength` when the header is absent.
    static let noLength = UInt64.max

    // Offsets into the head, relative to its reader index.
    var methodStart: UInt32 = 0
    var pathStart: UInt32 = 0
    var pathEnd: UInt32 = 0
    var queryStart: UInt32 = 0
    var queryEnd: UInt32 = 0
    var headersStart: UInt32 = 0
    var headersEnd: UInt32 = 0
    var methodLength: UInt8 = 0
    var method = MethodCode.other
    var isChunked = false
    var keepAlive = false
    var isHTTP10 = false
    var expectsContinue = false
    var contentLength = HeadLayout.noLength
    /// A bit set of the first letters of the header names, which speeds up searches by prefix.
    var initials: UInt32 = 0

    var methodRange: Range<Int> { Int(methodStart)..<Int(methodStart) + Int(methodLength) }
    var pathRange: Range<Int> { Int(pathStart)..<Int(pathEnd) }
    var queryRange: Range<Int> { Int(queryStart)..<Int(queryEnd) }
    var headersRange: Range<Int> { Int(headersStart)..<Int(headersEnd) }
}
