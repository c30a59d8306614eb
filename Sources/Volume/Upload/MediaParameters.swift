import Bytes
import HTTPServer

/// Finds a parameter in a header such as `form-data; name="file"; filename="a.txt"`.
///
/// Parsing is lenient: parameters may be quoted or not, in any order and case, with `\"` inside
/// quotes. The extended form `filename*=utf-8''%C3%A9.txt` overrides the plain form.
enum MediaParameters {
    /// The maximum number of parameters parsed per header.
    static let countLimit = 32

    /// The positions of a parameter's name, and of its value without the quotation marks.
    private struct Item {
        var name: Range<Int>
        var value: Range<Int>
        var isQuoted: Bool
    }

    /// Returns the first value of the parameter `name`, which must be lower case.
    static func value(of name: StaticString, in header: Span<UInt8>) -> String? {
        let word = 0..<header.position(of: 0x3b, in: header.indices)
        // Some clients send parameters alone: `filename="x"`.
        var at = header.position(of: 0x3d, in: word) < word.upperBound ? 0 : word.upperBound + 1
        var (plain, extended, count) = (Item?.none, Item?.none, 0)
        while at < header.count, count < countLimit {
            defer { at += 1 }
            guard let item = takeParameter(header, &at) else { continue }
            count += 1
            let last = item.name.upperBound - 1
            if header[last] != 0x2a {
                if plain == nil, matches(header, item.name, name) { plain = item }
            } else if extended == nil, matches(header, item.name.lowerBound..<last, name) {
                extended = item
            }
        }
        if let extended, let decoded = decodeExtended(unquoted(extended, header)) { return decoded }
        guard let plain else { return nil }
        return unquoted(plain, header)
    }

    /// Parses `name=value` starting at `at`, and advances `at` to the next `;` or the end.
    private static func takeParameter(_ bytes: Span<UInt8>, _ at: inout Int) -> Item? {
        let nameStart = at
        while at < bytes.count, bytes[at] != 0x3d, bytes[at] != 0x3b { at += 1 }
        let name = trimmed(bytes, nameStart..<at)
        guard at < bytes.count, bytes[at] == 0x3d else { return nil }
        at += 1
        while at < bytes.count, bytes[at] == 0x20 || bytes[at] == 0x09 { at += 1 }
        let isQuoted = at < bytes.count && bytes[at] == 0x22
        if isQuoted { at += 1 }
        let start = at
        if isQuoted {
            while at < bytes.count, bytes[at] != 0x22 { at += isEscape(bytes, at) ? 2 : 1 }
        }
        let end = at
        at = bytes.position(of: 0x3b, in: at..<bytes.count)
        guard !name.isEmpty else { return nil }
        let value = isQuoted ? start..<end : trimmed(bytes, start..<at)
        return Item(name: name, value: value, isQuoted: isQuoted)
    }

    /// Returns whether the byte at `at` starts an escape sequence.
    ///
    /// A backslash escapes only special characters, because some browsers send `C:\dir\file`
    /// unescaped.
    private static func isEscape(_ bytes: Span<UInt8>, _ at: Int) -> Bool {
        guard bytes[at] == 0x5c, at + 1 < bytes.count else { return false }
        switch bytes[at + 1] {
        // These are the MIME special characters: `()<>@,;:\"/[]?=`.
        case 0x28, 0x29, 0x3c, 0x3e, 0x40, 0x2c, 0x3b, 0x3a, 0x5c, 0x22, 0x2f, 0x5b, 0x5d, 0x3f,
            0x3d:
            return true
        default: return false
        }
    }

    private static func unquoted(_ item: Item, _ header: Span<UInt8>) -> String {
        guard item.isQuoted, header.position(of: 0x5c, in: item.value) < item.value.upperBound
        else { return text(header, item.value) }
        let bytes = header.extracting(item.value)
        var value: [UInt8] = []
        var at = 0
        while at < bytes.count {
            if isEscape(bytes, at) { at += 1 }
            value.append(bytes[at])
            at += 1
        }
        return String(decoding: value, as: UTF8.self)
    }

    /// Decodes `utf-8''%C3%A9.txt`; `nil` for other character sets.
    private static func decodeExtended(_ text: String) -> String? {
        let parts = text.split(separator: "'", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3 else { return nil }
        guard ["utf-8", "us-ascii"].contains(parts[0].lowercased()) else { return nil }
        return PercentDecoding.decode(parts[2].utf8)
    }
}
