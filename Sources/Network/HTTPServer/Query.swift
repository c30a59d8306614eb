import Model

/// Decoded query or form parameters in order of arrival, with `+` decoded as a space.
public struct Query: Sendable {
    /// The maximum number of parameters; further ones are ignored.
    public static let maximumItems = 1_000

    /// Name and value pairs.
    public var items: [(name: String, value: String)]

    /// The names of the parameters whose value is not valid UTF-8.
    ///
    /// In ``items``, the invalid bytes are replaced by U+FFFD.
    public var malformed: [String] = []

    /// Parses a string such as `a=b&c=d`, keeping at most ``maximumItems`` parameters.
    public init(parsing text: String) {
        let bytes = Array(text.utf8)
        self.init(bytes: bytes.span)
    }

    /// Like ``init(parsing:)``, but parses raw bytes, which need not be valid UTF-8.
    public init(bytes: Span<UInt8>) {
        items = []
        var start = 0
        while start < bytes.count, items.count < Self.maximumItems {
            var end = start
            var equals: Int?
            while end < bytes.count, bytes[end] != 0x26 {
                if bytes[end] == 0x3d, equals == nil { equals = end }
                end += 1
            }
            if end > start {
                let nameEnd = equals ?? end
                let valueStart = equals.map { $0 + 1 } ?? end
                let name = decodingPercents(bytes, start..<nameEnd, plusIsBlank: true)
                let value = decodingPercents(bytes, valueStart..<end, plusIsBlank: true)
                items.append((name, value))
                // Invalid bytes were replaced by U+FFFD, whose UTF-8 starts with 0xEF.
                if value.utf8.contains(0xEF),
                    !PercentEncoding.decode(bytes.extracting(valueStart..<end), plusIsSpace: true)
                        .elementsEqual(value.utf8)
                {
                    malformed.append(name)
                }
            }
            start = end + 1
        }
    }

    /// The first value of a name.
    public subscript(_ name: String) -> String? {
        items.first { $0.name == name }?.value
    }

    /// Every value of a name.
    public func all(_ name: String) -> [String] {
        items.compactMap { $0.name == name ? $0.value : nil }
    }
}
