import Glibc

/// Assigns flags to each byte value, so that a text is classified with one lookup per byte.
package struct ByteFlags: Sendable {
    private let table: [UInt8]

    /// Builds the table by calling `flags` for each of the 256 values.
    package init(_ flags: (UInt8) -> UInt8) { table = (0...255).map(flags) }

    /// Returns the union of the flags of all `bytes`.
    package func union(of bytes: Span<UInt8>) -> UInt8 {
        unsafe table.withUnsafeBufferPointer { table in
            var all: UInt8 = 0
            for index in bytes.indices { unsafe all |= table[Int(bytes[unchecked: index])] }
            return all
        }
    }
}

extension Span<UInt8> {
    /// Returns the first index of `byte` in `range`, or the end of the range if there is none.
    package func position(of byte: UInt8, in range: Range<Int>) -> Int {
        let part = extracting(range)
        return unsafe part.withUnsafeBytes { part in
            guard let first = part.baseAddress,
                let found = unsafe memchr(first, CInt(byte), part.count)
            else { return range.upperBound }
            return unsafe range.lowerBound &+ (UnsafeRawPointer(found) - first)
        }
    }
}
