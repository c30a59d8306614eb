/// The `Content-Encoding` of an upload (RFC 9110, section 8.4).
package struct ContentCoding: Sendable, Equatable {
    /// Whether gzip is the only encoding.
    package var isGzip = false
    /// The list of encodings if it is not just gzip; returned as a header when the file is read.
    package var other = ""

    /// Creates the identity encoding.
    package init() {}

    package init(_ header: String) {
        let codings = header.split(separator: ",").map { $0.utf8.trimmedText }
            .filter { !$0.isEmpty && $0.lowercased() != "identity" }
        isGzip = codings.count == 1 && ContentCoding.isGzip(codings[0].utf8.span)
        if !isGzip { other = codings.joined(separator: ", ") }
    }

    /// Whether `name` is `gzip` or `x-gzip`, ignoring case.
    package static func isGzip(_ name: Span<UInt8>) -> Bool {
        matches(name, 0..<name.count, "gzip") || matches(name, 0..<name.count, "x-gzip")
    }
}
