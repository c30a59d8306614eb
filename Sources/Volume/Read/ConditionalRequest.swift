import HTTPServer
import Needles

/// The conditions of a request, and what comes of them (RFC 9110, section 13).
struct ConditionalRequest: Sendable {
    /// The `If-Match` header.
    var ifMatch: String?
    /// The `If-Unmodified-Since` header.
    var ifUnmodifiedSince: String?
    /// The `If-None-Match` header.
    var ifNoneMatch: String?
    /// The `If-Modified-Since` header.
    var ifModifiedSince: String?
    /// The `If-Range` header.
    var ifRange: String?

    /// What the conditions say of a file.
    enum Verdict {
        /// They are met.
        case met
        /// The copy that the client has is still good: 304.
        case notModified
        /// The file is not the one that the client means: 412.
        case failed
    }

    /// No conditions.
    init() {}

    /// The conditions of a request.
    init(_ request: HTTPRequest) {
        ifMatch = request.list("if-match")
        ifUnmodifiedSince = request.header("if-unmodified-since")
        ifNoneMatch = request.list("if-none-match")
        ifModifiedSince = request.header("if-modified-since")
        ifRange = request.header("if-range")
    }

    /// The conditions of a request that changes a file; `nil` without any.
    static func ofChange(_ request: HTTPRequest) -> ConditionalRequest? {
        guard request.hasHeader(prefix: "if-") else { return nil }
        let found = ConditionalRequest(request)
        let names = [found.ifMatch, found.ifNoneMatch, found.ifUnmodifiedSince]
        return names.contains { $0 != nil } ? found : nil
    }

    /// Whether a file may be changed that is as `needle` here, `nil`: is not there.
    ///
    /// A tag names the file in both of its forms.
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

    /// What they say, in the order of section 13.2.2: a tag tells more than a date, which is not
    /// looked at beside one.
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

    /// Whether a part of the file belongs to the parts that the client has.
    ///
    /// A date says so only when its second is over: until then the file may change once more under the
    /// same date (section 8.8.2.2).
    func allowsRange(
        tag: EntityTag, lastModified: UInt64?, now: @autoclosure () -> UInt64
    ) -> Bool {
        guard let ifRange else { return true }
        if tag.equals(ifRange.utf8.span) { return true }
        guard let lastModified, let date = ConditionalRequest.seconds(ifRange) else { return false }
        return date == Int64(clamping: lastModified) && lastModified < now()
    }

    /// Whether a tag is named by one of the conditions.
    func names(_ tag: EntityTag) -> Bool {
        [ifRange, ifNoneMatch, ifMatch].contains { $0.map { tag.isIn($0) } ?? false }
    }

    private static func seconds(_ date: String?) -> Int64? {
        date.flatMap { HTTPDate.parse($0.utf8.span) }
    }
}

/// The entity tag of a file: the CRC-32C of the stored bytes, eight digits in quotation marks.
///
/// A file that is stored packed has two forms with a strong tag each, because their bytes differ.
struct EntityTag {
    private var text = [20 of UInt8](repeating: 0x22)
    private var count = 10

    /// The tag of a checksum; `isPacked`: of the form whose content is gzip.
    @inline(__always)
    init(_ checksum: UInt32, isPacked: Bool = false) {
        write(checksum, at: 1)
        guard isPacked else { return }
        // -gz
        text[9] = 0x2d
        text[10] = 0x67
        text[11] = 0x7a
        count = 13
    }

    /// The tag of an image that was made of the file with `checksum`.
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

    /// Lends the bytes, quotation marks included.
    func withSpan<R>(_ body: (Span<UInt8>) -> R) -> R { body(text.span.extracting(0..<count)) }

    /// Whether other bytes are the same tag.
    func equals(_ other: Span<UInt8>) -> Bool {
        guard other.count == count else { return false }
        for i in 0..<count where text[i] != other[i] { return false }
        return true
    }

    /// Whether a list of entity tags names this one; `*` names any.
    ///
    /// `isStrong`: weak ones, which promise less than equal bytes, do not count.
    func isIn(_ text: String, isStrong: Bool = false) -> Bool {
        let list = text.utf8.span
        var start = 0
        while start < list.count {
            // Tags may hold commas, so the end is looked for outside of quotation marks.
            var end = start
            var isQuoted = false
            while end < list.count, isQuoted || list[end] != 0x2c {
                if list[end] == 0x22 { isQuoted.toggle() }
                end += 1
            }
            var item = list.extracting(list.trimming(start..<end))
            if item.equals("*") { return true }
            if !isStrong, item.starts(with: "W/") { item = item.extracting(2..<item.count) }
            if equals(item) { return true }
            start = end + 1
        }
        return false
    }
}
