import Access
import Bytes
import HTTPServer

/// An optional header value, kept as a string or as stored bytes to avoid a copy.
enum HeaderText: Sendable, Equatable {
    case none
    case text(String)
    case bytes(ByteBuffer)

    /// Wraps stored bytes; a missing or empty buffer becomes `none`.
    init(_ buffer: ByteBuffer?) {
        if let buffer, buffer.readableBytes > 0 { self = .bytes(buffer) } else { self = .none }
    }

    /// Wraps a string; an empty string becomes `none`.
    init(_ text: String) { self = text.isEmpty ? .none : .text(text) }

    var isNone: Bool { if case .none = self { true } else { false } }

    /// Calls `body` with the value's bytes, which are empty for `none`.
    func withSpan<R>(_ body: (Span<UInt8>) -> R) -> R {
        switch self {
        case .none: body(Span<UInt8>())
        case .text(let text): body(text.utf8.span)
        case .bytes(let buffer): body(buffer.readableBytesUInt8Span)
        }
    }
}

/// One piece of the multipart body that is sent for a request with several ranges.
enum ReadPart: Sendable {
    /// Bytes that are ready to send, such as multipart framing.
    case literal(ByteBuffer)
    /// A range of the file that has yet to be read.
    case content(ByteRange)
}

/// A planned response to a read, independent of any connection.
struct ReadResponse: Sendable {
    enum Body: Sendable {
        /// No body and no `Content-Length`, as in a 304 response.
        case none
        case bytes(ByteBuffer)
        /// One range of the file.
        case content(ReadContent, ByteRange)
        /// Several ranges with multipart framing, and their total length.
        case parts(ReadContent, [ReadPart], length: UInt64)
    }

    /// The source of the `Content-Disposition` header.
    enum Naming: Sendable {
        case none
        /// A header that is formatted from a file name.
        case named(HeaderText, isAttachment: Bool)
        /// A complete header value from the query or the stored headers.
        case verbatim(String)
    }

    var status: HTTPStatus = 200
    var contentType = HeaderText.none
    /// Whether the content type still has to be sniffed from the start of the file.
    var needsSniff = false
    var naming = Naming.none
    /// The `Content-Encoding` header.
    var encoding = HeaderText.none
    var contentRange: String?
    var tag: EntityTag?
    /// The modification time, in Unix seconds.
    var lastModified: UInt64?
    /// Whether to send `Vary: Accept-Encoding`, because the file is stored compressed.
    var dependsOnCodings = false
    /// Whether to send `Accept-Ranges`.
    var acceptsRanges = false
    /// Whether the file is stored as chunks.
    var isChunked = false
    /// Whether the body is an error message, which is sent with `nosniff`.
    var isMessage = false
    /// Headers stored with the file.
    var pairs: [(name: String, value: String)] = []
    /// Additional headers, such as overrides from the query.
    var extras: [(header: StaticString, value: String)] = []
    var body = Body.none
    /// The memory of a large body that was decompressed or loaded from shards for this response.
    var lease: DownloadMemory.Lease?

    /// Turns this response into an error with a plain-text body, which may be empty.
    ///
    /// The file's headers are dropped, so that its `Cache-Control` does not apply to the error.
    mutating func become(_ status: HTTPStatus, message: String) {
        let old = self
        self = ReadResponse()
        self.status = status
        dependsOnCodings = old.dependsOnCodings
        isChunked = old.isChunked
        body = .bytes(ByteBuffer(string: message))
        guard !message.isEmpty else { return }
        contentType = .text("text/plain; charset=utf-8")
        isMessage = true
    }

    /// Turns this response into a 304, keeping the cache and CORS headers (RFC 9110, section
    /// 15.4.5).
    mutating func becomeNotModified() {
        status = 304
        contentType = .none
        encoding = .none
        naming = .none
        pairs.removeAll {
            let name = $0.name.lowercased()
            return !ReadResponse.cacheHeaders.contains(name) && !name.hasPrefix("access-control-")
        }
        extras.removeAll { !ReadResponse.cacheHeaders.contains("\($0.header)".lowercased()) }
    }

    /// Adds the headers that an access policy calls for.
    mutating func protect(under policy: AccessPolicy) {
        if policy.readTokens.isRequired { becomePrivate() }
        if policy.takesPublicUploads { extras.append(Self.scriptBan) }
    }

    /// Like ``protect(under:)``, for a file that has no headers of its own.
    static func protect(_ headers: inout HeaderWriter, under policy: AccessPolicy) {
        if policy.readTokens.isRequired { headers.add(name: "Cache-Control", "private") }
        if policy.takesPublicUploads { headers.add(scriptBan.header, scriptBan.value) }
    }

    /// With public uploads, any file may be untrusted, and a URL can have it served as a page.
    private static let scriptBan: (header: StaticString, value: String) = (
        "Content-Security-Policy", "script-src 'none'; form-action 'none'"
    )

    /// Keeps shared caches from storing this response, whatever the file's headers or the query say.
    private mutating func becomePrivate() {
        let name = "cache-control"
        let values =
            pairs.filter { $0.name.lowercased() == name }.map(\.value)
            + extras.filter { "\($0.header)".lowercased() == name }.map(\.value)
        let kept = values.flatMap { $0.utf8.split(separator: UInt8(ascii: ",")) }.map(\.trimmedText)
            .filter {
                !["public", "private", "s-maxage"].contains(where: $0.lowercased().hasPrefix)
            }
        pairs.removeAll { $0.name.lowercased() == name }
        extras.removeAll { "\($0.header)".lowercased() == name }
        extras.append(("Cache-Control", (["private"] + kept).joined(separator: ", ")))
    }

    private static let cacheHeaders: Set<String> = [
        "cache-control", "content-location", "expires", "vary",
    ]

    /// Returns an error response with an optional plain-text body.
    static func failure(_ status: HTTPStatus, message: String = "") -> ReadResponse {
        var response = ReadResponse()
        response.become(status, message: message)
        return response
    }

    func write(_ headers: inout HeaderWriter, server: String, hasOrigin: Bool) {
        headers.add("Server", server)
        CrossOrigin.add(to: &headers, besides: pairs, hasOrigin: hasOrigin)
        if dependsOnCodings { headers.add("Vary", "Accept-Encoding") }
        for (name, value) in pairs { headers.add(name: name, value) }
        for (header, value) in extras { headers.add(header, value) }
        if acceptsRanges { headers.add("Accept-Ranges", "bytes") }
        if isChunked { headers.add("X-File-Store", "chunked") }
        writeNaming(&headers)
        add(contentType, as: "Content-Type", to: &headers)
        add(encoding, as: "Content-Encoding", to: &headers)
        if let contentRange { headers.add("Content-Range", contentRange) }
        if let tag { tag.withSpan { headers.add("Etag", bytes: $0) } }
        if let lastModified {
            let second = Int64(clamping: min(lastModified, headers.second))
            headers.add("Last-Modified", dateUnixSeconds: second)
        }
        if isMessage { headers.add("X-Content-Type-Options", "nosniff") }
    }

    private func add(
        _ text: HeaderText, as header: StaticString, to headers: inout HeaderWriter
    ) {
        guard !text.isNone else { return }
        text.withSpan { headers.add(header, bytes: $0) }
    }

    private func writeNaming(_ headers: inout HeaderWriter) {
        switch naming {
        case .none: return
        case .verbatim(let text): headers.add("Content-Disposition", text)
        case .named(let name, let isAttachment):
            name.withSpan { name in
                Disposition.withValue(name: name, isAttachment: isAttachment) {
                    headers.add("Content-Disposition", formatted: $0)
                }
            }
        }
    }
}
