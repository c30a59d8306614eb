import Model

/// Formats a `Last-Modified` date: `Tue, 13 May 2014 16:53:20 GMT` (RFC 9110, section 5.6.7).
///
/// It is used on every read, so it does not allocate. It supports all storable times, up to the
/// year 36812.
struct LastModified {
    private var text = [32 of UInt8](repeating: 0x20)
    private var count = 0

    /// Formats a time in Unix seconds, using only the low 40 bits that a needle stores.
    init(_ seconds: UInt64) {
        let seconds = seconds & 0xff_ffff_ffff
        let days = seconds / 86_400
        let second = Int(seconds % 86_400)
        let date = CivilDate(daysSince1970: Int(days))
        put("SunMonTueWedThuFriSat", Int((days + 4) % 7))
        text[3] = 0x2c
        count = 5
        put(date.day)
        count += 1
        put("JanFebMarAprMayJunJulAugSepOctNovDec", date.month - 1)
        count += 1
        if date.year > 9999 {
            text[count] = 0x30 + UInt8(truncatingIfNeeded: date.year / 10_000)
            count += 1
        }
        put(date.year / 100 % 100)
        put(date.year % 100)
        count += 1
        put(second / 3600)
        put(0x3a as UInt8)
        put(second / 60 % 60)
        put(0x3a as UInt8)
        put(second % 60)
        count += 1
        put("GMT", 0)
    }

    /// Calls `body` with the formatted date.
    func withSpan<R>(_ body: (Span<UInt8>) -> R) -> R { body(text.span.extracting(0..<count)) }

    @inline(__always)
    private mutating func put(_ byte: UInt8) {
        text[count] = byte
        count += 1
    }

    /// Appends the three-letter name at `index` in `names`.
    @inline(__always)
    private mutating func put(_ names: StaticString, _ index: Int) {
        precondition(index * 3 + 3 <= names.utf8CodeUnitCount, "no such name")
        // The precondition keeps the index in bounds.
        for i in 0..<3 { text[count + i] = unsafe names.utf8Start[index * 3 + i] }
        count += 3
    }

    /// Appends a two-digit number.
    @inline(__always)
    private mutating func put(_ value: Int) {
        let value = UInt32(truncatingIfNeeded: value)
        text[count] = 0x30 + UInt8(truncatingIfNeeded: value / 10)
        text[count + 1] = 0x30 + UInt8(truncatingIfNeeded: value % 10)
        count += 2
    }
}
