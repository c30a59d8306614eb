/// Decodes header text that need not be UTF-8.
package enum HeaderCharset {
    /// The characters of the bytes 0x80 to 0x9F, in which Windows-1252 differs from ISO-8859-1.
    private static let windows = Array(
        "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ".unicodeScalars)

    /// Decodes Windows-1252, which is also what clients mean by ISO-8859-1.
    package static func western(_ bytes: [UInt8]) -> String {
        var text = String.UnicodeScalarView()
        for byte in bytes {
            text.append((0x80..<0xa0).contains(byte) ? windows[Int(byte) - 0x80] : .init(byte))
        }
        return String(text)
    }

    /// Decodes UTF-8 or, if the bytes are not that, the traditional character set of HTTP.
    package static func guess(_ bytes: [UInt8]) -> String {
        String(validating: bytes, as: UTF8.self) ?? western(bytes)
    }
}
