package import HTTPServer
import Needles

/// The precondition headers of a request, and their evaluation (RFC 9110, section 13).
package struct ConditionalRequest: Sendable {
    var ifMatch: String?
    var ifUnmodifiedSince: String?
    package var ifNoneMatch: String?
    var ifModifiedSince: String?
    var ifRange: String?

    /// The result of evaluating the preconditions.
    enum Verdict {
        case met
        /// The client's cached version is current: 304.
        case notModified
        /// `If-Match` or `If-Unmodified-Since` failed: 412.
        case failed
    }

    package init() {}

    package init(_ request: HTTPRequest) {
        ifMatch = request.list("if-match")
        ifUnmodifiedSince = request.header("if-unmodified-since")
        ifNoneMatch = request.list("if-none-match")
        ifModifiedSince = request.header("if-modified-since")
        ifRange = request.header("if-range")
    }

    /// Returns the preconditions of an upload or delete, or `nil` if it has none.
    static func forMutation(_ request: HTTPRequest) -> ConditionalRequest? {
        guard request.hasHeader(prefix: "if-") else { return nil }
        let found = ConditionalRequest(request)
        let names = [found.ifMatch, found.ifNoneMatch, found.ifUnmodifiedSince]
        return names.contains { $0 != nil } ? found : nil
    }

    /// Whether the preconditions allow changing `needle`, which is `nil` for a missing file.
    ///
    /// The client may name the entity tag of either the gzip or the uncompressed representation.
    func allowChange(of needle: StoredNeedle?) -> Bool {
        guard let needle else { return ifMatch == nil }
        let tags = [false, true].map { EntityTag(needle.checksum, isPacked: $0) }
        if let ifMatch {
            guard tags.contains(where: { $0.isIn(ifMatch, isStrong: true) }) else { return false }
        } else if let modified = needle.lastModified, modified > 0,
            let limit = ConditionalRequest.seconds(ifUnmodifiedSince)
        {
            guard Int64(clamping: modified) <= limit else { return false }
        }
        return !tags.contains { tag in ifNoneMatch.map { tag.isIn($0) } ?? false }
    }

    /// Evaluates the preconditions of a read.
    ///
    /// Entity tags take precedence over dates (RFC 9110, section 13.2.2).
    func verdict(tag: EntityTag, lastModified: UInt64?) -> Verdict {
        if let ifMatch {
            guard tag.isIn(ifMatch, isStrong: true) else { return .failed }
        } else if let lastModified, let limit = ConditionalRequest.seconds(ifUnmodifiedSince) {
            guard Int64(clamping: lastModified) <= limit else { return .failed }
        }
        if let ifNoneMatch { return tag.isIn(ifNoneMatch) ? .notModified : .met }
        if let lastModified, let since = ConditionalRequest.seconds(ifModifiedSince),
            Int64(clamping: lastModified) <= since
        {
            return .notModified
        }
        return .met
    }

    /// Whether `If-Range` permits a partial response.
    ///
    /// A date matches only after its second has passed, because until then the file can change
    /// again under the same date (section 8.8.2.2).
    func allowsRange(
        tag: EntityTag, lastModified: UInt64?, now: @autoclosure () -> UInt64
    ) -> Bool {
        guard let ifRange else { return true }
        if tag.equals(ifRange.utf8.span) { return true }
        guard let lastModified, let date = ConditionalRequest.seconds(ifRange) else { return false }
        return date == Int64(clamping: lastModified) && lastModified < now()
    }

    /// Whether any precondition lists `tag`.
    func names(_ tag: EntityTag) -> Bool {
        [ifRange, ifNoneMatch, ifMatch].contains { $0.map { tag.isIn($0) } ?? false }
    }

    private static func seconds(_ date: String?) -> Int64? {
        date.flatMap { HTTPDate.parse($0.utf8.span) }
    }
}

/// The entity tag of a file: the CRC-32C of the stored bytes, as eight quoted hex digits.
///
/// The gzip and identity representations of a compressed file have distinct strong tags.
struct EntityTag {
    private var text = [20 of UInt8](repeating: 0x22)
    private var count = 10

    /// Creates the tag for a checksum; `isPacked` selects the gzip representation.
    @inline(__always)
    init(_ checksum: UInt32, isPacked: Bool = false) {
        write(checksum, at: 1)
        guard isPacked else { return }
        // Append "-gz".
        text[9] = 0x2d
        text[10] = 0x67
        text[11] = 0x7a
        count = 13
    }

    /// Creates the tag of a resized image derived from the file with `checksum`.
    init(_ checksum: UInt32, variant: UInt32) {
        write(checksum, at: 1)
        text[9] = 0x2d
        write(variant, at: 10)
        count = 19
    }

    @inline(__always)
    private mutating func write(_ number: UInt32, at start: Int) {
        for i in 0..<8 {
            let digit = UInt8(truncatingIfNeeded: number >> UInt32(28 - 4 * i)) & 15
            text[start + i] = digit < 10 ? 0x30 + digit : 0x61 + digit - 10
        }
    }

    /// Calls `body` with the tag, including its quotes.
    func withSpan<R>(_ body: (Span<UInt8>) -> R) -> R { body(text.span.extracting(0..<count)) }

    func equals(_ other: Span<UInt8>) -> Bool {
        guard other.count == count else { return false }
        for i in 0..<count where text[i] != other[i] { return false }
        return true
    }

    /// Whether a list of entity tags contains this tag or `*`.
    ///
    /// With `isStrong`, weak tags (`W/`) do not match.
    func isIn(_ text: String, isStrong: Bool = false) -> Bool {
        let list = text.utf8.span
        var start = 0
        while start < list.count {
            // Tags may contain commas, so split only outside quotes.
            var end = start
            var isQuoted = false
            while end < list.count, isQuoted || list[end] != 0x2c {
                if list[end] == 0x22 { isQuoted.toggle() }
                end += 1
            }
            var item = list.extracting(trimmed(list, start..<end))
            if item.equals("*") { return true }
            if !isStrong, item.starts(with: "W/") { item = item.extracting(2..<item.count) }
            if equals(item) { return true }
            start = end + 1
        }
        return false
    }
}
