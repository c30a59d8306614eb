/// Eight consecutive bytes that are tested at once with integer arithmetic.
///
/// A test returns a mask that is 0 if no byte matches. Otherwise the mask's lowest set bit lies in
/// the first byte that matches; higher bits have no meaning.
struct EightBytes {
    /// The bytes, with the first one least significant.
    private let word: UInt64

    private static var ones: UInt64 { 0x0101_0101_0101_0101 }
    private static var highBits: UInt64 { 0x8080_8080_8080_8080 }

    /// Loads the bytes at `index`, which must be followed by at least seven more.
    @unsafe @inline(__always)
    init(_ bytes: borrowing Span<UInt8>, unchecked index: Int) {
        word = UInt64(
            littleEndian: unsafe bytes.bytes.unsafeLoadUnaligned(
                fromUncheckedByteOffset: index, as: UInt64.self))
    }

    /// Finds the bytes below `limit`, which must be at most 0x80.
    @inline(__always)
    func below(_ limit: UInt8) -> UInt64 {
        (word &- Self.ones &* UInt64(limit)) & ~word & Self.highBits
    }

    /// Finds the bytes that are equal to `byte`.
    @inline(__always)
    func equal(to byte: UInt8) -> UInt64 {
        let difference = word ^ (Self.ones &* UInt64(byte))
        return (difference &- Self.ones) & ~difference & Self.highBits
    }

    /// Finds the bytes that are neither ASCII letters nor hyphens.
    @inline(__always) var otherThanLettersAndHyphens: UInt64 {
        // Without the high bits, no sum carries into the next byte. The sums set the high bit of
        // the bytes from "a" on, of those after "z", and of those that differ from "-".
        let low = word & ~Self.highBits
        let folded = low | Self.ones &* 0x20
        let letters = (folded &+ Self.ones &* 0x1f) ^ (folded &+ Self.ones &* 0x05)
        let notHyphens = (low ^ Self.ones &* 0x2d) &+ Self.ones &* 0x7f
        return (~letters & notHyphens | word) & Self.highBits
    }

    /// The bytes with ASCII capitals converted to lower case.
    @inline(__always) var lowered: UInt64 {
        // Each sum sets the high bit of the bytes from "A" on, or after "Z".
        let low = word & ~Self.highBits
        let capitals = (low &+ Self.ones &* 0x3f) ^ (low &+ Self.ones &* 0x25)
        return word | (capitals & ~word & Self.highBits) &>> 2
    }

    /// Advances from `start` to the first byte that `test` finds, or until fewer than eight remain.
    @inline(__always)
    static func skip(
        _ bytes: borrowing Span<UInt8>, from start: Int, until test: (EightBytes) -> UInt64
    ) -> Int {
        precondition(start >= 0, "no byte at this index")
        var position = start
        while position <= bytes.count &- 8 {
            let found = test(unsafe EightBytes(bytes, unchecked: position))
            guard found == 0 else { return position &+ found.trailingZeroBitCount &>> 3 }
            position &+= 8
        }
        return position
    }
}
