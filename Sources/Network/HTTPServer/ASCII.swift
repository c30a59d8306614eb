public import Bytes
import Model

// ASCII constants and byte-level helpers for parsing.

let tab: UInt8 = 0x09
let lineFeed: UInt8 = 0x0a
let carriageReturn: UInt8 = 0x0d
let blank: UInt8 = 0x20

extension UInt8 {
    /// The byte converted to ASCII lower case.
    @inline(__always) package var lowered: UInt8 { self &- 0x41 < 26 ? self | 0x20 : self }

    /// Whether the byte is allowed in a method or header name (RFC 9110, `tchar`).
    @inlinable @inline(__always) package var isTokenByte: Bool {
        // Test for letters first, because most names contain nothing else.
        if (self | 0x20) &- 0x61 < 26 { return true }
        // `low` and `high` form a 128-bit set, in which bit n is 1 if byte n is allowed.
        let low: UInt64 = 0x03ff_6cfa_0000_0000
        let high: UInt64 = 0x57ff_ffff_c7ff_fffe
        guard self < 128 else { return false }
        return (self < 64 ? low &>> UInt64(self) : high &>> UInt64(self &- 64)) & 1 == 1
    }

    /// Whether the byte is a space or a tab, which may surround a header value.
    @inlinable @inline(__always) package var isBlank: Bool { self == 0x20 || self == 0x09 }

    /// Whether the byte is allowed in a header value: visible ASCII, space, tab or non-ASCII.
    @inline(__always) var isFieldByte: Bool { (self >= 0x20 && self != 0x7f) || self == tab }
}

/// Compares the bytes in `range` case-insensitively with `text`, which must be lower case.
@inline(__always)
package func matches(
    _ bytes: borrowing Span<UInt8>, _ range: Range<Int>, _ text: StaticString
) -> Bool {
    guard range.count == text.utf8CodeUnitCount, text.hasPointerRepresentation else { return false }
    let expected = unsafe text.utf8Start
    let actual = bytes.extracting(range)
    let count = actual.count
    // All reads below are in bounds, because both texts have `count` bytes.
    guard count >= 8 else {
        for index in 0..<count where unsafe actual[unchecked: index].lowered != expected[index] {
            return false
        }
        return true
    }
    var index = 0
    while true {
        // The last word may overlap the previous one.
        let start = min(index, count &- 8)
        let wanted = unsafe UnsafeRawPointer(expected + start).loadUnaligned(as: UInt64.self)
        guard unsafe EightBytes(actual, unchecked: start).lowered == wanted.littleEndian else {
            return false
        }
        index &+= 8
        if index >= count { return true }
    }
}

/// Returns `range` without leading and trailing spaces and tabs.
@inlinable
package func trimmed(_ bytes: borrowing Span<UInt8>, _ range: Range<Int>) -> Range<Int> {
    var start = range.lowerBound
    var end = range.upperBound
    while start < end, bytes[start].isBlank { start += 1 }
    while end > start, bytes[end - 1].isBlank { end -= 1 }
    return start..<end
}

/// Decodes the bytes in `range`, replacing invalid UTF-8 with U+FFFD.
package func text(_ bytes: borrowing Span<UInt8>, _ range: Range<Int>) -> String {
    let part = bytes.extracting(range)
    return unsafe part.withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) }
}

/// Returns the length of an HTTP head including the final empty line, or `nil` if incomplete.
package func endOfHead(_ bytes: Span<UInt8>) -> Int? {
    var i = 3
    while i < bytes.count {
        // If this byte is neither CR nor LF, CRLF CRLF cannot end within the next three bytes.
        switch bytes[i] {
        case 0x0a:
            if bytes[i - 1] == 0x0d, bytes[i - 2] == 0x0a, bytes[i - 3] == 0x0d { return i + 1 }
            i += 2
        case 0x0d: i += 1
        default: i += 4
        }
    }
    return nil
}

/// Percent-decodes the bytes in `range` into a string, leaving invalid escapes unchanged.
///
/// `plusIsBlank` decodes `+` as a space, as in a query string.
func decodingPercents(
    _ bytes: borrowing Span<UInt8>, _ range: Range<Int>, plusIsBlank: Bool
) -> String {
    var needed = false
    for index in range where bytes[index] == 0x25 || (plusIsBlank && bytes[index] == 0x2b) {
        needed = true
        break
    }
    guard needed else { return text(bytes, range) }
    let decoded = PercentEncoding.decode(bytes.extracting(range), plusIsSpace: plusIsBlank)
    return String(decoding: decoded, as: UTF8.self)
}

/// Formats decimal numbers without allocating.
enum Decimal {
    @inline(__always)
    static func digits(_ number: UInt64) -> Int {
        var count = 1
        var bound: UInt64 = 10
        while number >= bound {
            count += 1
            if count == 20 { break }
            bound &*= 10
        }
        return count
    }

    /// Writes a number that has `count` digits.
    @inline(__always)
    static func write(_ number: UInt64, _ count: Int, to memory: UnsafeMutableRawPointer) {
        var rest = number
        var position = count
        while position > 0 {
            position -= 1
            let (quotient, digit) = rest.quotientAndRemainder(dividingBy: 10)
            unsafe memory.storeBytes(
                of: UInt8(truncatingIfNeeded: 0x30 + digit), toByteOffset: position, as: UInt8.self)
            rest = quotient
        }
    }
}

extension ByteBuffer {
    /// Writes a number in decimal digits.
    public mutating func writeDecimal(_ number: UInt64) {
        let count = Decimal.digits(number)
        unsafe writeWithUnsafeMutableBytes(minimumWritableBytes: count) { bytes in
            // In bounds: at least `count` bytes were reserved.
            if let start = bytes.baseAddress { unsafe Decimal.write(number, count, to: start) }
            return count
        }
    }
}
