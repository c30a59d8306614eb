import Access
import HTTPServer

/// Enforces the ``UploadLimits`` of an upload's token, whose holder may be an untrusted client.
enum LimitedUpload {
    /// The query parameters that change nothing about the stored file.
    private static let parameters: Set = ["jwt", "pretty", "fsync", "proxied"]

    /// Returns what a request has beyond a plain file, worded for an error message, or `nil` if it
    /// has nothing.
    static func excess(of request: HTTPRequest) -> String? {
        if let item = request.query.items.first(where: { !parameters.contains($0.name) }) {
            return "the parameter \(item.name.prefix(64))"
        }
        if request.hasHeader(MemberMessage.epochHeader) || request.hasHeader(prefix: "x-change-") {
            return "a replication request"
        }
        return request.hasHeader(prefix: "seaweed-") ? "Seaweed- headers" : nil
    }

    /// Returns why a file with these headers is refused, or `nil` if it is allowed.
    static func refusal(of headers: MultipartHeaders, _ head: UploadHead) -> UploadError? {
        guard let limits = head.limits else { return nil }
        // A compressed file could expand to any size when it is read, so the size limit would not
        // hold.
        guard headers.coding == ContentCoding() else {
            return .beyondToken(415, "a Content-Encoding")
        }
        let type = UploadRules.mime(
            headers, name: UploadRules.baseName(headers.filename), head: head)
        let stored = type.utf8.count <= UploadRules.textLimit ? type : ""
        guard !limits.allows(type: stored) else { return nil }
        let allowed = (limits.types ?? []).joined(separator: ", ")
        return .beyondToken(415, "the type \"\(stored)\", but only \(allowed)")
    }
}
