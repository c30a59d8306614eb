import Needles
import HTTPServer
import Images

/// The parts of a GET or HEAD request that affect the response.
struct ReadRequest: Sendable {
    var isHead = false
    var range: String?
    var conditions = ConditionalRequest()
    /// The encodings that the client accepts; parsed only for compressed files.
    var codings = AcceptedCodings()
    var hasOrigin = false
    /// The file name in the URL; empty when there is none.
    var name = ""
    var query: ReadQuery?

    /// A plain GET.
    init() {}

    /// Parses a request.
    ///
    /// `urlName` is the last part of `/3/01637037d6/name.jpg`, or the suffix of `3,01637037d6.jpg`.
    /// A bare extension is not used as a name.
    init(_ request: HTTPRequest, urlName: String?) {
        isHead = request.method == .head
        range = request.header("range")
        conditions = ConditionalRequest(request)
        hasOrigin = request.withHeader("origin") { $0 != nil }
        if let urlName, !urlName.hasPrefix(".") { name = urlName }
        if request.hasQuery { query = ReadQuery(request.query) }
    }
}

/// The query parameters of a read.
struct ReadQuery: Sendable {
    /// Whether to serve a deleted file that has not been vacuumed yet.
    var includesDeleted = false
    /// Whether to return a large file's manifest (its list of chunks) instead of its content.
    var wantsManifest = false
    /// Whether to send the file as an attachment.
    var isDownload = false
    /// Whether another server redirected or proxied this request.
    var isProxied = false
    /// The requested image size and crop.
    var resize: Resize?
    /// The response headers that the client overrides.
    var overrides: [(header: StaticString, value: String)] = []

    /// The query parameters that override a response header, each with the name of its header.
    static let overridable: [(parameter: String, header: StaticString)] = [
        ("response-content-type", "Content-Type"),
        ("response-content-disposition", "Content-Disposition"),
        ("response-content-encoding", "Content-Encoding"),
        ("response-content-language", "Content-Language"),
        ("response-cache-control", "Cache-Control"),
        ("response-expires", "Expires"),
    ]

    init() {}

    init(_ query: Query) {
        self.init(query.items)
    }

    /// Parses query items, using the first value of each name.
    init(_ items: [(name: String, value: String)]) {
        func first(_ name: String) -> String? { items.first { $0.name == name }?.value }
        includesDeleted = first("readDeleted") == "true"
        wantsManifest = first("cm") == "false"
        isDownload = ["1", "t", "T", "true", "TRUE", "True"].contains(first("dl") ?? "")
        isProxied = first("proxied") == "true"
        resize = Resize(items)
        for (parameter, header) in ReadQuery.overridable {
            if let value = first(parameter), !value.isEmpty { overrides.append((header, value)) }
        }
    }
}

extension ReadRequest {
    /// Whether the response will probably have no content, so that the metadata is read first.
    var mayOmitContent: Bool {
        let revalidates = conditions.ifNoneMatch != nil || conditions.ifModifiedSince != nil
        return (isHead || revalidates) && query?.resize == nil
    }

    var contentExtent: ReadExtent { range == nil && !isHead ? .whole : .parts }
}
