import HTTPServer

/// Infers a file's MIME type from its name or its first bytes.
enum ContentType {
    /// Returns the type for an extension such as `html` or `.HTML`, or `nil` if it is unknown.
    static func forExtension(_ ext: String) -> String? {
        let bytes = ext.utf8.span
        let start = bytes.count > 0 && bytes[0] == 0x2e ? 1 : 0
        guard let key = ExtensionKey(bytes.extracting(start..<bytes.count)) else { return nil }
        return table[key]
    }

    /// Returns the type for a file name's extension, without allocating.
    static func forName(_ name: Span<UInt8>) -> String? {
        var i = name.count - 1
        while i >= 0, name[i] != 0x2f {
            if name[i] == 0x2e {
                guard let key = ExtensionKey(name.extracting(i + 1..<name.count)) else {
                    return nil
                }
                return table[key]
            }
            i -= 1
        }
        return nil
    }

    /// Whether a type is the generic `application/octet-stream`, with or without parameters.
    static func isOpaque(_ mime: Span<UInt8>) -> Bool {
        let prefix: StaticString = "application/octet-stream"
        return mime.starts(with: prefix)
    }

    /// Types by extension, in lower case and without the dot.
    private static let table: [ExtensionKey: String] = {
        var table: [ExtensionKey: String] = [:]
        for (type, extensions) in ContentType.known {
            for ext in extensions.split(separator: " ") {
                if let key = ExtensionKey(ext.utf8.span) { table[key] = type }
            }
        }
        return table
    }()
}

/// A file extension of up to 16 bytes, packed into two words so that lookups need no `String`.
private struct ExtensionKey: Hashable {
    private var high: UInt64 = 0
    private var low: UInt64 = 0

    /// Creates a lowercased key, or returns `nil` if the extension is empty or too long.
    init?(_ ext: Span<UInt8>) {
        guard ext.count > 0, ext.count <= 16 else { return nil }
        for i in ext.indices {
            high = high << 8 | low >> 56
            low = low << 8 | UInt64(ext[i].lowered)
        }
    }
}

extension Span<UInt8> {
    func starts(with prefix: StaticString) -> Bool {
        guard count >= prefix.utf8CodeUnitCount else { return false }
        return prefix.withUTF8Buffer { text in
            for i in 0..<text.count where unsafe text[i] != self[i] { return false }
            return true
        }
    }

    func equals(_ text: StaticString) -> Bool {
        count == text.utf8CodeUnitCount && starts(with: text)
    }
}
