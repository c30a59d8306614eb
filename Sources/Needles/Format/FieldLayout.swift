import Model

/// The optional fields of a version 2 or 3 record, with the places of those that hold text.
///
/// The layout refers to no buffer, so passes over millions of records copy it cheaply.
struct FieldLayout {
    /// The place of a text, counted from the flags.
    struct Text {
        let start, count: Int32

        var range: Range<Int> { Int(start)..<Int(start + count) }
    }

    private(set) var flags = Record.Flags()
    private(set) var ttl = TimeToLive.none
    private(set) var name, mime, pairs: Text?
    private(set) var lastModified: UInt64?
    /// The encoded length of the fields in bytes.
    private(set) var length = 0

    /// Reads the fields in `bytes`, which begin with the flags and end with the last field.
    ///
    /// A field for which no bytes remain is treated as absent. Returns `nil` if a field is
    /// truncated, which is corruption (`docs/internals/format.md`, records).
    init?(_ bytes: RawSpan) {
        guard let raw = number(of: 1, in: bytes) else { return }
        flags = Record.Flags(rawValue: UInt8(raw))
        if flags.contains(.name), let count = number(of: 1, in: bytes) { name = text(of: count) }
        if flags.contains(.mime), let count = number(of: 1, in: bytes) { mime = text(of: count) }
        if flags.contains(.lastModified), length < bytes.byteCount {
            guard let time = number(of: 5, in: bytes) else { return nil }
            lastModified = time
        }
        if flags.contains(.ttl), length < bytes.byteCount {
            guard let stored = number(of: 2, in: bytes) else { return nil }
            ttl = TimeToLive(stored: UInt8(stored >> 8), UInt8(stored & 255))
        }
        if flags.contains(.pairs), let count = number(of: 2, in: bytes) { pairs = text(of: count) }
        guard length <= bytes.byteCount else { return nil }
    }

    /// Reads a big-endian number, or returns `nil` if too few bytes remain.
    @inline(__always)
    private mutating func number(of count: Int, in bytes: RawSpan) -> UInt64? {
        guard length + count <= bytes.byteCount else { return nil }
        defer { length += count }
        return bytes.bigEndianNumber(in: length..<length + count)
    }

    /// Skips a text; the initializer's last check finds one that is truncated.
    private mutating func text(of count: UInt64) -> Text {
        defer { length += Int(count) }
        return Text(start: Int32(length), count: Int32(count))
    }
}

extension RawSpan {
    /// Returns four bytes as a big-endian number.
    @inline(__always)
    func bigEndianWord(at offset: Int) -> UInt32 {
        UInt32(bigEndian: unsafe unsafeLoadUnaligned(fromByteOffset: offset, as: UInt32.self))
    }

    /// Returns up to eight bytes as a big-endian number.
    @inline(__always)
    func bigEndianNumber(in range: Range<Int>) -> UInt64 {
        if !range.isEmpty, range.lowerBound <= byteCount - 8 {
            let word = unsafe unsafeLoadUnaligned(fromByteOffset: range.lowerBound, as: UInt64.self)
            return UInt64(bigEndian: word) &>> UInt64(64 - 8 * range.count)
        }
        var number: UInt64 = 0
        for place in range {
            let byte = unsafe unsafeLoad(fromByteOffset: place, as: UInt8.self)
            number = number << 8 | UInt64(byte)
        }
        return number
    }
}
