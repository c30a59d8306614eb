/// Names of files as text without loss, whatever their bytes are.
///
/// Linux asks for no encoding, `String` for UTF-8. A byte that is none becomes a character that nobody
/// uses, and that byte again when the file is opened, sent or made.
public enum PathText {
    /// The first of 256 characters at the end of the last private plane.
    private static let first: UInt32 = 0x10_FE00

    private static func byte(_ scalar: Unicode.Scalar) -> UInt8? {
        (first..<first + 256).contains(scalar.value) ? UInt8(scalar.value - first) : nil
    }

    /// The text of a name.
    public static func text(_ bytes: [UInt8]) -> String {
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

    /// The name of a text.
    public static func bytes(_ text: String) -> [UInt8] {
        guard isEscaped(text) else { return Array(text.utf8) }
        return text.unicodeScalars.flatMap { scalar in
            byte(scalar).map { [$0] } ?? Array(String(scalar).utf8)
        }
    }

    /// The name as calls of the system take it.
    public static func path(_ text: String) -> [CChar] {
        bytes(text).map { CChar(bitPattern: $0) } + [0]
    }

    /// The components of a path, split at the byte `/` as the kernel splits it.
    ///
    /// To `String`, a slash followed by a combining mark is one character and no separator.
    package static func components(_ path: String) -> [String] {
        path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
    }

    /// The text as it can be shown: a byte that is no text as U+FFFD.
    public static func shown(_ text: String) -> String {
        isEscaped(text) ? String(decoding: bytes(text), as: UTF8.self) : text
    }

    private static func isEscaped(_ text: String) -> Bool {
        // these characters, and few others, begin with this byte
        text.utf8.contains(0xF4) && text.unicodeScalars.contains { byte($0) != nil }
    }
}
