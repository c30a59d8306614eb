import Model
import Platform

/// The file name in a `Content-Disposition` header.
enum DispositionName {
    /// The maximum length of a name in bytes.
    static let limit = 255

    /// Returns the header's file name, sanitized for use as a local name, or `nil` if it has none.
    static func parse(_ header: String) -> String? {
        var plain: String?
        var rest = Substring(header).unicodeScalars
        while let semicolon = rest.firstIndex(of: ";") {
            rest = rest[rest.index(after: semicolon)...].drop { $0 == " " }
            guard let equals = rest.firstIndex(of: "=") else { break }
            let name = String(rest[..<equals]).lowercased()
            rest = rest[rest.index(after: equals)...]
            let value = takeValue(&rest)
            if name == "filename*", let text = extended(value) { return safe(text) }
            if name == "filename" { plain = value }
        }
        return plain.flatMap(safe)
    }

    /// Removes a quoted string or a token from the front of `rest`, and returns its value.
    private static func takeValue(_ rest: inout Substring.UnicodeScalarView) -> String {
        guard rest.first == "\"" else {
            let value = rest.prefix { $0 != ";" }
            rest = rest[value.endIndex...]
            return String(value)
        }
        rest.removeFirst()
        var value = ""
        while let character = rest.popFirst(), character != "\"" {
            if character == "\\", let escaped = rest.popFirst() {
                value.unicodeScalars.append(escaped)
            } else {
                value.unicodeScalars.append(character)
            }
        }
        return value
    }

    /// Decodes an extended parameter value such as `utf-8''%C3%A9.txt`.
    private static func extended(_ text: String) -> String? {
        let parts = text.split(separator: "'", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3, parts[0].lowercased() == "utf-8" else { return nil }
        return PercentEncoding.decodeStrictly(Array(parts[2].utf8)).map { PathText.text($0) }
    }

    /// The last component of a path, with `_` for control characters; `nil` if it names no file.
    private static func safe(_ name: String) -> String? {
        let parts = PathText.bytes(name).split { $0 == 0x2f || $0 == 0x5c }
        guard let base = parts.last, base != [0x2e], base != [0x2e, 0x2e], base.count <= limit,
            !base.contains(0)
        else { return nil }
        let scalars = PathText.text(Array(base)).unicodeScalars.map {
            $0.properties.generalCategory == .control ? "_" : $0
        }
        return String(String.UnicodeScalarView(scalars))
    }
}
