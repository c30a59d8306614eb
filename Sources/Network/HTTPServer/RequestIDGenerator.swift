/// Generates `X-Amz-Request-Id` values, which correlate client and server logs.
///
/// An id has 24 hexadecimal digits: 16 chosen at random once per event loop, and an 8-digit
/// counter.
struct RequestIDGenerator {
    /// The ASCII digits in memory order, eight per word.
    private(set) var digits: (UInt64, UInt64, UInt64)
    private var count: UInt32 = 0

    init(random: UInt64 = .random(in: 0 ... .max)) {
        digits = (
            RequestIDGenerator.digits(UInt32(truncatingIfNeeded: random >> 32)),
            RequestIDGenerator.digits(UInt32(truncatingIfNeeded: random)), 0
        )
    }

    var text: String {
        unsafe withUnsafeBytes(of: digits) { unsafe String(decoding: $0, as: UTF8.self) }
    }

    /// Increments the counter and returns the new id.
    mutating func next() -> RequestIDGenerator {
        count &+= 1
        digits.2 = RequestIDGenerator.digits(count)
        return self
    }

    /// Converts `number` to eight ASCII hexadecimal digits with word-wide arithmetic.
    private static func digits(_ number: UInt32) -> UInt64 {
        // Spread the nibbles out to one per byte, the most significant first in memory.
        var bytes = UInt64(number.byteSwapped)
        bytes = (bytes | bytes << 16) & 0x0000_ffff_0000_ffff
        bytes = (bytes | bytes << 8) & 0x00ff_00ff_00ff_00ff
        bytes = bytes >> 4 & 0x000f_000f_000f_000f | bytes << 8 & 0x0f00_0f00_0f00_0f00
        // Nibbles above 9 get an extra 7, which is the gap between "9" and "A" in ASCII.
        let letters = (bytes &+ 0x0606_0606_0606_0606) >> 4 & 0x0101_0101_0101_0101
        return (bytes &+ 0x3030_3030_3030_3030 &+ letters &* 7).littleEndian
    }
}
