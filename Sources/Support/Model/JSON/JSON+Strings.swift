extension JSON {
    /// Returns a text as a JSON string, which TOML reads alike unless it is `inASCII`.
    package static func quoted(_ text: String, inASCII: Bool = false) -> String {
        let escaped = text.unicodeScalars.map { scalar -> String in
            if scalar == "\"" || scalar == "\\" { return "\\\(scalar)" }
            let isPlain = scalar.isASCII ? (0x20..<0x7F).contains(scalar.value) : !inASCII
            guard !isPlain else { return String(scalar) }
            return scalar.utf16.map { "\\u" + String(0x10000 + Int($0), radix: 16).dropFirst() }
                .joined()
        }
        return "\"\(escaped.joined())\""
    }

    /// Decodes the bytes between a string's quotes, unless they have a control character or a bad escape.
    static func unescaped(_ bytes: [UInt8]) -> String? {
        guard bytes.allSatisfy({ $0 >= 0x20 }) else { return nil }
        var text = ""
        var rest = bytes[...]
        while let backslash = rest.firstIndex(of: UInt8(ascii: "\\")) {
            text += String(decoding: rest[..<backslash], as: UTF8.self)
            rest = rest[backslash...]
            // A character beyond U+FFFF takes two escapes, so adjacent ones are decoded together.
            var units: [UInt16] = []
            while rest.first == UInt8(ascii: "\\") {
                guard let unit = takeEscape(from: &rest) else { return nil }
                units.append(unit)
            }
            guard let escaped = String(validating: units, as: UTF16.self) else { return nil }
            text += escaped
        }
        return text + String(decoding: rest, as: UTF8.self)
    }

    private static func takeEscape(from rest: inout ArraySlice<UInt8>) -> UInt16? {
        rest.removeFirst()
        switch rest.popFirst().map({ Unicode.Scalar($0) }) {
        case "\"": return 0x22
        case "\\": return 0x5C
        case "/": return 0x2F
        case "b": return 0x08
        case "f": return 0x0C
        case "n": return 0x0A
        case "r": return 0x0D
        case "t": return 0x09
        case "u":
            let digits = String(decoding: rest.prefix(4), as: UTF8.self)
            rest = rest.dropFirst(4)
            return digits.count(where: \.isHexDigit) == 4 ? UInt16(digits, radix: 16) : nil
        default: return nil
        }
    }
}
