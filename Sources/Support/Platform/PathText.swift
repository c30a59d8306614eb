/// Converts losslessly between file names and strings.
///
/// Linux file names need not be UTF-8. Each invalid byte is escaped as a private-use character, and
/// restored when the name is used.
package enum PathText {
    /// The first of the 256 private-use code points that stand for escaped bytes.
    private static let first: UInt32 = 0x10_FE00

    private static func byte(_ scalar: Unicode.Scalar) -> UInt8? {
        (first..<first + 256).contains(scalar.value) ? UInt8(scalar.value - first) : nil
    }

    /// Decodes a file name, escaping invalid bytes.
    package static func text(_ bytes: [UInt8]) -> String {
        if let text = String(validating: bytes, as: UTF8.self), !isEscaped(text) { return text }
        var text = String.UnicodeScalarView()
        var rest = bytes[...]
        while let next = rest.first {
            let scalar = (1...4).lazy.compactMap { count in
                String(validating: rest.prefix(count), as: UTF8.self)?.unicodeScalars.first
            }.first
            if let scalar, byte(scalar) == nil {
                text.append(scalar)
                rest = rest.dropFirst(UTF8.width(scalar))
            } else if let escaped = Unicode.Scalar(first + UInt32(next)) {
                text.append(escaped)
                rest = rest.dropFirst()
            }
        }
        return String(text)
    }

    /// Returns the original bytes of a file name.
    package static func bytes(_ text: String) -> [UInt8] {
        guard isEscaped(text) else { return Array(text.utf8) }
        return text.unicodeScalars.flatMap { scalar in
            byte(scalar).map { [$0] } ?? Array(String(scalar).utf8)
        }
    }

    /// Returns the null-terminated bytes of a path, for system calls.
    package static func path(_ text: String) -> [CChar] {
        bytes(text).map { CChar(bitPattern: $0) } + [0]
    }

    /// The components of a path, split at the byte `/` as the kernel splits it.
    ///
    /// Splitting by `Character` would miss a slash that is followed by a combining mark.
    package static func components(_ path: String) -> [String] {
        path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
    }

    /// Returns the name for display, with invalid bytes replaced by U+FFFD.
    package static func shown(_ text: String) -> String {
        isEscaped(text) ? String(decoding: bytes(text), as: UTF8.self) : text
    }

    private static func isEscaped(_ text: String) -> Bool {
        // Every escape character starts with 0xF4, which is rare otherwise.
        let mayBe = unsafe text.utf8.withContiguousStorageIfAvailable { unsafe $0.contains(0xF4) }
        return mayBe != false && text.unicodeScalars.contains { byte($0) != nil }
    }
}
