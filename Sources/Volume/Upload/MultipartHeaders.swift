public import Bytes
import HTTPServer

/// The headers of a multipart part that affect an upload.
public struct MultipartHeaders: Sendable, Equatable {
    /// The file name as sent, with directories; empty for none.
    public var filename = ""
    /// The content type; empty for none.
    public var contentType = ""
    /// The part's `Content-Encoding`.
    var coding = ContentCoding()
    /// The base64 MD5 the client computed; empty for none.
    public var contentMD5 = ""
    /// Whether the part has an `Idempotency-Key` header, as uploads from a SeaweedFS filer do.
    var hasIdempotencyKey = false

    /// Creates empty headers.
    public init() {}

    /// Parses header lines that end in LF or CRLF; a line that starts with whitespace continues the
    /// previous line.
    public init(block: ByteBufferView) {
        let bytes = Array(block)
        var start = 0
        while start < bytes.count {
            var end = start
            // The field ends at a line feed that no continuation follows.
            while end < bytes.count {
                if bytes[end] == 0x0a, end + 1 == bytes.count || !isBlank(bytes[end + 1]) { break }
                end += 1
            }
            take(bytes[start..<end])
            start = end + 1
        }
    }

    private mutating func take(_ field: ArraySlice<UInt8>) {
        guard let colon = field.firstIndex(of: 0x3a) else { return }
        let name = field[..<colon]
        func isNamed(_ text: StaticString) -> Bool {
            guard name.count == text.utf8CodeUnitCount else { return false }
            return text.withUTF8Buffer { text in
                for i in 0..<text.count
                where unsafe text[i] != name[name.startIndex + i] | 0x20 { return false }
                return true
            }
        }
        func value() -> ArraySlice<UInt8> {
            var text = field[(colon + 1)...]
            if text.last == 0x0d { text.removeLast() }
            // Unfold continuation lines.
            if text.contains(where: { $0 == 0x0d || $0 == 0x0a }) {
                text = text.filter { $0 != 0x0d && $0 != 0x0a }[...]
            }
            return text.trimmed
        }
        if isNamed("content-disposition") {
            filename = MediaParameters(value())["filename"] ?? ""
        } else if isNamed("content-type") {
            contentType = String(decoding: value(), as: UTF8.self)
        } else if isNamed("content-encoding") {
            coding = ContentCoding(String(decoding: value(), as: UTF8.self))
        } else if isNamed("content-md5") {
            contentMD5 = String(decoding: value(), as: UTF8.self)
        } else if isNamed("idempotency-key") {
            hasIdempotencyKey = true
        }
    }

    private func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }
}

/// The parameters of a header such as `form-data; name="file"; filename="a.txt"`.
///
/// Parsing is lenient: parameters may be quoted or not, in any order and case, with `\"` inside
/// quotes. The extended form `filename*=utf-8''%C3%A9.txt` overrides the plain form.
struct MediaParameters {
    /// The maximum number of parameters parsed per header.
    static let countLimit = 32

    /// The word before the first `;`, in lower case.
    var value: String { String(decoding: word, as: UTF8.self).lowercased() }

    /// A parameter's name, and its value without the quotation marks.
    private struct Item {
        var name: ArraySlice<UInt8>
        var value: ArraySlice<UInt8>
        var isQuoted: Bool
    }

    private var word: ArraySlice<UInt8> = []
    private var items: [Item] = []

    init(_ text: String) { self.init(Array(text.utf8)[...]) }

    init(_ bytes: ArraySlice<UInt8>) {
        var at = bytes.firstIndex(of: 0x3b) ?? bytes.endIndex
        // Some clients send parameters alone: `filename="x"`.
        if bytes[..<at].contains(0x3d) {
            at = bytes.startIndex
        } else {
            word = bytes[..<at].trimmed
            at += 1
        }
        while at < bytes.endIndex, items.count < MediaParameters.countLimit {
            takeParameter(bytes, &at)
            at += 1
        }
    }

    /// The first value of a parameter; the extended form (`name*`) wins.
    subscript(_ name: StaticString) -> String? {
        if let item = items.first(where: { MediaParameters.isNamed($0, name, isExtended: true) }),
            let decoded = MediaParameters.decodeExtended(MediaParameters.text(item))
        {
            return decoded
        }
        return items.first { MediaParameters.isNamed($0, name, isExtended: false) }
            .map(MediaParameters.text)
    }

    private static func isNamed(_ item: Item, _ name: StaticString, isExtended: Bool) -> Bool {
        let count = name.utf8CodeUnitCount
        guard item.name.count == count + (isExtended ? 1 : 0) else { return false }
        if isExtended, item.name.last != 0x2a { return false }
        // The index is in bounds because the literal has `count` bytes.
        for i in 0..<count
        where unsafe item.name[item.name.startIndex + i].lowered != name.utf8Start[i] {
            return false
        }
        return true
    }

    /// Parses `name=value` starting at `at`, and advances `at` to the next `;` or the end.
    private mutating func takeParameter(_ bytes: ArraySlice<UInt8>, _ at: inout Int) {
        let nameStart = at
        while at < bytes.endIndex, bytes[at] != 0x3d, bytes[at] != 0x3b { at += 1 }
        let name = bytes[nameStart..<at].trimmed
        guard at < bytes.endIndex, bytes[at] == 0x3d else { return }
        at += 1
        while at < bytes.endIndex, bytes[at] == 0x20 || bytes[at] == 0x09 { at += 1 }
        let isQuoted = at < bytes.endIndex && bytes[at] == 0x22
        if isQuoted { at += 1 }
        let start = at
        if isQuoted {
            while at < bytes.endIndex, bytes[at] != 0x22 {
                at += MediaParameters.isEscape(bytes, at) ? 2 : 1
            }
        }
        let end = min(at, bytes.endIndex)
        while at < bytes.endIndex, bytes[at] != 0x3b { at += 1 }
        guard !name.isEmpty else { return }
        let value = isQuoted ? bytes[start..<end] : bytes[start..<at].trimmed
        items.append(Item(name: name, value: value, isQuoted: isQuoted))
    }

    /// Returns whether the byte at `at` starts an escape sequence.
    ///
    /// A backslash escapes only special characters, because some browsers send `C:\dir\file`
    /// unescaped.
    private static func isEscape(_ bytes: ArraySlice<UInt8>, _ at: Int) -> Bool {
        guard bytes[at] == 0x5c, at + 1 < bytes.endIndex else { return false }
        switch bytes[at + 1] {
        // These are the MIME special characters: `()<>@,;:\"/[]?=`.
        case 0x28, 0x29, 0x3c, 0x3e, 0x40, 0x2c, 0x3b, 0x3a, 0x5c, 0x22, 0x2f, 0x5b, 0x5d, 0x3f,
            0x3d:
            return true
        default: return false
        }
    }

    private static func text(_ item: Item) -> String {
        let bytes = item.value
        guard item.isQuoted, bytes.contains(0x5c) else {
            return String(decoding: bytes, as: UTF8.self)
        }
        var text: [UInt8] = []
        var at = bytes.startIndex
        while at < bytes.endIndex {
            if isEscape(bytes, at) { at += 1 }
            text.append(bytes[at])
            at += 1
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Decodes `utf-8''%C3%A9.txt`; `nil` for other character sets.
    private static func decodeExtended(_ text: String) -> String? {
        let parts = text.split(separator: "'", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3 else { return nil }
        guard ["utf-8", "us-ascii"].contains(parts[0].lowercased()) else { return nil }
        return PercentDecoding.decode(parts[2].utf8)
    }
}

/// Decodes percent escapes, leaving malformed ones unchanged.
enum PercentDecoding {
    static func decode(_ bytes: some Sequence<UInt8>) -> String {
        let source = Array(bytes)
        var text: [UInt8] = []
        text.reserveCapacity(source.count)
        var i = 0
        while i < source.count {
            if source[i] == 0x25, i + 2 < source.count, let high = hex(source[i + 1]),
                let low = hex(source[i + 2])
            {
                text.append(high << 4 | low)
                i += 3
            } else {
                text.append(source[i])
                i += 1
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    private static func hex(_ byte: UInt8) -> UInt8? {
        switch byte {
        case 0x30...0x39: byte - 0x30
        case 0x41...0x46: byte - 0x41 + 10
        case 0x61...0x66: byte - 0x61 + 10
        default: nil
        }
    }
}

extension BidirectionalCollection<UInt8> {
    /// The bytes without leading and trailing spaces and tabs.
    var trimmed: SubSequence {
        var start = startIndex
        var end = endIndex
        while start < end, self[start] == 0x20 || self[start] == 0x09 { formIndex(after: &start) }
        while end > start {
            let last = index(before: end)
            guard self[last] == 0x20 || self[last] == 0x09 else { break }
            end = last
        }
        return self[start..<end]
    }

    /// The trimmed bytes, decoded as UTF-8.
    var trimmedText: String { String(decoding: trimmed, as: UTF8.self) }
}
