/// The encoding of a JSON document: UTF-8, or UTF-16 or UTF-32 in either byte order.
package struct UnicodeForm {
    /// The bytes of a code unit.
    private let width: Int
    private let isLittleEndian: Bool

    /// Recognizes the encoding with or without a byte order mark.
    package init(of bytes: [UInt8]) {
        // A document begins in ASCII, so zero bytes there can only be the padding of wider units.
        let start = bytes.prefix(4)
        let hasZeroHalf = start.starts(with: [0, 0]) || start.dropFirst(2) == [0, 0]
        width = hasZeroHalf ? 4 : start.contains(0) ? 2 : 1
        isLittleEndian = bytes.first != 0 && bytes.first != 0xFE
    }

    /// Converts a document to UTF-8; one that is in UTF-8 stays as it is, even if it is invalid.
    package func utf8(_ bytes: [UInt8]) -> [UInt8] {
        guard width > 1 else { return bytes }
        let units = (0..<bytes.count / width).map { index in
            let unit = bytes[index * width..<(index + 1) * width]
            return (isLittleEndian ? unit.reversed() : Array(unit)).reduce(0) {
                $0 << 8 | UInt32($1)
            }
        }
        let text =
            width == 2
            ? String(decoding: units.map { UInt16($0) }, as: UTF16.self)
            : String(decoding: units, as: UTF32.self)
        return Array(text.utf8)
    }

    /// Converts UTF-8 to this encoding.
    ///
    /// An invalid unit comes back from ``utf8(_:)`` as U+FFFD, so every part of a document keeps its length.
    package func encoded(_ utf8: some Collection<UInt8>) -> [UInt8] {
        guard width > 1 else { return Array(utf8) }
        let text = String(decoding: utf8, as: UTF8.self)
        let units = width == 2 ? text.utf16.map { UInt32($0) } : text.unicodeScalars.map(\.value)
        return units.flatMap { unit -> [UInt8] in
            let bytes = (0..<width).map { UInt8(truncatingIfNeeded: unit >> (8 * $0)) }
            return isLittleEndian ? bytes : bytes.reversed()
        }
    }
}
