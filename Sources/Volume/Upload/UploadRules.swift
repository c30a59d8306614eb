import Access
import Bytes
import HTTPServer
import Model

/// The rules that derive a stored file's name, content type and compression from its upload.
enum UploadRules {
    /// The maximum length of a name or content type, in bytes; longer values are not stored.
    static let textLimit = 255

    /// The generic content type for unknown data.
    private static let unknown = "application/octet-stream"

    /// Returns the last component of a path separated by `/` or `\`; empty if there is none.
    static func baseName(_ path: String) -> String {
        let bytes = path.utf8.span
        var end = bytes.count
        while end > 0, isSeparator(bytes[end - 1]) { end -= 1 }
        var start = end
        while start > 0, !isSeparator(bytes[start - 1]) { start -= 1 }
        return end - start == bytes.count ? path : text(bytes, start..<end)
    }

    private static func isSeparator(_ byte: UInt8) -> Bool { byte == 0x2f || byte == 0x5c }

    /// Returns the content type to store; empty for none.
    ///
    /// The client's type is used, unless it is missing or is `application/octet-stream` in a
    /// multipart form; then the file extension decides. A manifest (the list of a large file's
    /// chunks) that is sent in a form gets no type. A file of unknown type stays one if only that
    /// meets the limits of its token.
    static func mime(_ headers: MultipartHeaders, name: String, head: UploadHead) -> String {
        let isRaw = head.form == .raw
        if head.isChunkManifest, !isRaw { return "" }
        let sent = headers.contentType
        let type = mime(sent: sent, name: name, isRaw: isRaw)
        guard let limits = head.limits, sent.isEmpty || sent == unknown, !limits.allows(type: type),
            limits.allows(type: unknown)
        else { return type }
        return unknown
    }

    /// Like ``mime(_:name:head:)``, for a file that is not a manifest.
    static func mime(sent: String, name: String, isRaw: Bool) -> String {
        if !sent.isEmpty, isRaw || sent != unknown { return sent }
        guard let implied = ContentType.forName(name.utf8.span), implied != unknown else {
            return ""
        }
        return implied
    }

    /// Returns whether a content type is worth compressing, ignoring its parameters.
    static func isCompressible(mime: String) -> Bool { isCompressible(mime: mime.utf8.span) }

    /// Returns whether a content type, given as header bytes, is worth compressing.
    static func isCompressible(mime all: Span<UInt8>) -> Bool {
        let end = all.position(of: 0x3b, in: all.indices)
        let type = all.extracting(trimmed(all, 0..<end))
        if begins(type, "text/") { return true }
        if begins(type, "application/") { return ends(type, "xml") || ends(type, "script") }
        let whole = 0..<type.count
        return matches(type, whole, "audio/wav") || matches(type, whole, "audio/x-wav")
            || matches(type, whole, "audio/wave")
    }

    private static func begins(_ text: Span<UInt8>, _ prefix: StaticString) -> Bool {
        let length = prefix.utf8CodeUnitCount
        return text.count >= length && matches(text, 0..<length, prefix)
    }

    private static func ends(_ text: Span<UInt8>, _ suffix: StaticString) -> Bool {
        let length = suffix.utf8CodeUnitCount
        return text.count >= length && matches(text, text.count - length..<text.count, suffix)
    }
}
