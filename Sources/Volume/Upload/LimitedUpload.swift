import Access
import HTTPServer

/// Holds an upload to the ``UploadLimits`` of its token, which an untrusted client may hold.
enum LimitedUpload {
    /// The query parameters that change nothing about the stored file.
    private static let parameters: Set = ["jwt", "pretty", "fsync", "proxied"]

    /// Names what a request has beyond a plain file, if anything.
    static func excess(of request: HTTPRequest) -> String? {
        if let item = request.query.items.first(where: { !parameters.contains($0.name) }) {
            return "the parameter \(item.name.prefix(64))"
        }
        if request.hasHeader(MemberMessage.epochHeader) || request.hasHeader(prefix: "x-change-") {
            return "a replication request"
        }
        return request.hasHeader(prefix: "seaweed-") ? "Seaweed- headers" : nil
    }

    /// Returns why a file with these headers is refused, if it is.
    static func refusal(of headers: MultipartHeaders, _ head: UploadHead) -> UploadError? {
        guard let limits = head.limits else { return nil }
        // A compressed file could be of any size when it is read.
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
