import Bytes
import Model

/// Finds a parameter in a header such as `form-data; name="file"; filename="a.txt"`.
///
/// Parsing is lenient: parameters may be quoted or not, in any order and case, with `\"` inside
/// quotes. The extended form `filename*=utf-8''%C3%A9.txt` overrides the plain form, and so do
/// the numbered sections `filename*0`, `filename*1*` and so on (RFC 2231).
package enum MediaParameters {
    /// The maximum number of parameters parsed per header.
    ///
    /// The longest name that is stored fits even if each of its bytes has a section of its own.
    static let countLimit = 32 + Int(UInt8.max)

    /// The value of a parameter.
    package enum Value: Equatable {
        case text(String)
        /// Bytes that are not UTF-8 and name no character set, read as Windows-1252.
        case guessed(String)
        /// The value exists only in an extended form that names no supported character set.
        case undecodable
    }

    /// The positions of a parameter's name, and of its value without the quotation marks.
    private struct Item {
        var name: Range<Int>
        var value: Range<Int>
        var isQuoted: Bool
    }

    /// Returns the first value of the parameter `name`, which must be lower case.
    package static func value(of name: StaticString, in header: Span<UInt8>) -> String? {
        switch find(name, in: header) {
        case .text(let text), .guessed(let text): text
        case .undecodable, nil: nil
        }
    }

    /// Like ``value(of:in:)``, and tells how reliably the value was decoded.
    package static func find(_ name: StaticString, in header: Span<UInt8>) -> Value? {
        // The parameters normally begin after the first `;` (0x3b).
        let word = 0..<header.position(of: 0x3b, in: header.indices)
        // Some clients send parameters alone, as in `filename="x"`, so an `=` (0x3d) in the first
        // word makes parsing begin at the start.
        var at = header.position(of: 0x3d, in: word) < word.upperBound ? 0 : word.upperBound + 1
        var plain = Item?.none
        var extended = [Item]()
        var count = 0
        let length = name.utf8CodeUnitCount
        while at < header.count, count < countLimit {
            defer { at += 1 }
            guard var item = takeParameter(header, &at) else { continue }
            count += 1
            let end = item.name.lowerBound + length
            guard end <= item.name.upperBound, matches(header, item.name.lowerBound..<end, name)
            else { continue }
            if end == item.name.upperBound {
                if plain == nil { plain = item }
            } else if header[end] == 0x2a {
                // A `*` marks the extended form, and `join` needs only the text after it.
                item.name = end + 1..<item.name.upperBound
                extended.append(item)
            }
        }
        let joined = extended.isEmpty ? nil : join(extended, header)
        // The plain value applies only if the extended form is absent or cannot be decoded.
        guard let plain, joined == nil || joined == .undecodable else { return joined }
        // A value without a backslash (0x5c) has no escapes, so it can be decoded directly.
        if header.position(of: 0x5c, in: plain.value) == plain.value.upperBound {
            // Decoding replaces invalid UTF-8 with three-byte characters, so a changed length shows
            // that the character set must be guessed.
            let text = text(header, plain.value)
            if text.utf8.count == plain.value.count { return .text(text) }
        }
        return guess(unquoted(plain, header))
    }

    private static func guess(_ bytes: [UInt8]) -> Value {
        String(validating: bytes, as: UTF8.self).map(Value.text)
            ?? .guessed(HeaderCharset.western(bytes))
    }

    /// Decodes the extended form of a value, or joins its sections.
    ///
    /// The names of `items` are what follows the first `*`: nothing, `0`, `0*`, `1` and so on.
    private static func join(_ items: [Item], _ header: Span<UInt8>) -> Value? {
        var sections: [String: Item] = [:]
        for item in items.reversed() { sections[text(header, item.name)] = item }
        if let whole = sections[""] { sections = ["0*": whole] }
        var bytes = [UInt8]()
        var charset = String?.none
        var number = 0
        while let item = sections["\(number)*"] ?? sections["\(number)"] {
            var part = unquoted(item, header)
            if sections["\(number)*"] != nil {
                // The first section has the form `charset'language'text`; 0x27 is the apostrophe.
                let fields = part.split(
                    separator: 0x27, maxSplits: 2, omittingEmptySubsequences: false)
                if number == 0 {
                    guard fields.count == 3 else { return .undecodable }
                    charset = String(decoding: fields[0], as: UTF8.self)
                    part = Array(fields[2])
                }
                let encoded = part
                part = PercentEncoding.decode(encoded.span)
            }
            bytes += part
            number += 1
        }
        guard number > 0 else { return nil }
        guard let charset else { return guess(bytes) }
        return EncodedText.decode(bytes, charset: charset).map(Value.text) ?? .undecodable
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

    private static func unquoted(_ item: Item, _ header: Span<UInt8>) -> [UInt8] {
        let bytes = header.extracting(item.value)
        var value: [UInt8] = []
        var at = 0
        while at < bytes.count {
            if item.isQuoted, isEscape(bytes, at) { at += 1 }
            value.append(bytes[at])
            at += 1
        }
        return value
    }
}
