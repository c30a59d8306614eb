import HTTPServer

/// The headers that let the scripts of other origins use a volume server (CORS).
enum CrossOrigin {
    /// The wildcard for all headers, which counts only in requests without credentials.
    static let allHeaders = "*"

    /// The header lines that let any script read a response and all of its headers.
    static let lines = Array(
        "Access-Control-Allow-Origin: *\r\nAccess-Control-Expose-Headers: \(allHeaders)\r\n".utf8)
    /// The same lines for a request with an `Origin` header.
    static let originLines = lines + Array("Access-Control-Allow-Credentials: true\r\n".utf8)

    /// The exposed headers of a file that names its origin, and so may be read with credentials.
    private static let namedHeaders =
        "Accept-Ranges, Content-Disposition, Content-Encoding, Content-Range, Etag, \(allHeaders)"

    /// Adds the CORS headers of a read, except those that are among the file's own `pairs`.
    ///
    /// They are sent even if the request has no `Origin`, because a cache may reuse the response for
    /// a request that has one.
    static func add(
        to headers: inout HeaderWriter, besides pairs: [(name: String, value: String)],
        hasOrigin: Bool
    ) {
        guard !pairs.isEmpty else { return headers.add(lines: hasOrigin ? originLines : lines) }
        let stored = pairs.map { $0.name.lowercased() }
        let namesOrigin = stored.contains("access-control-allow-origin")
        if !namesOrigin { headers.add("Access-Control-Allow-Origin", "*") }
        if !stored.contains("access-control-expose-headers") {
            headers.add("Access-Control-Expose-Headers", namesOrigin ? namedHeaders : allHeaders)
        }
        if !namesOrigin, hasOrigin { headers.add("Access-Control-Allow-Credentials", "true") }
    }

    /// Returns the `Access-Control-Allow-Headers` for a preflight request.
    ///
    /// The wildcard does not cover `Authorization`, which carries the tokens.
    static func allowedHeaders(for request: HTTPRequest) -> String {
        let asked = request.list("access-control-request-headers")?.lowercased() ?? ""
        return asked.contains("authorization") ? "Authorization, \(allHeaders)" : allHeaders
    }
}
