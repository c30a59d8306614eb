import Bytes
import Platform

/// Computes the CRC-32C of any range of a file from cached checksums of its prefixes.
///
/// To find the next record after damage, a scan must test every 8-byte-aligned offset. Crafted
/// content can look like the start of a huge record at every offset, and reading each candidate in
/// full would take days. CRCs are linear, so a range's checksum can be derived from two prefix
/// checksums, as in zlib's `crc32_combine`. Each query then reads only a few kilobytes.
struct RangeChecksums {
    /// The distance in bytes between cached prefix checksums.
    static let block = 4096
    private static let polynomial: UInt32 = 0x82f6_3b78
    /// The polynomials x^8, x^16, x^32, …, which shift a remainder by 1, 2, 4, … bytes.
    private static let shifts: [UInt32] = {
        // Bit 31 represents x^0, so this is x^1. Squaring three times gives x^8.
        var power: UInt32 = 1 << 30
        for _ in 0..<3 { power = multiply(power, power) }
        var shifts: [UInt32] = []
        for _ in 0..<48 {
            shifts.append(power)
            power = multiply(power, power)
        }
        return shifts
    }()

    private let file: any DiskFile
    private let base: UInt64
    /// The CRC remainders of the bytes from `base` to the start of each block.
    private var prefixes: [UInt32] = [0]

    /// Prepares to compute the checksums of ranges that begin at the offset `base` or later.
    init(_ file: any DiskFile, from base: UInt64) {
        self.file = file
        self.base = base
    }

    /// The checksum of a range; `nil` when the file ends inside it.
    mutating func checksum(at start: UInt64, length: UInt64) throws(NeedleError) -> UInt32? {
        guard start >= base, let before = try prefix(to: start),
            let after = try prefix(to: start + length)
        else { return nil }
        // CRC-32C starts with all bits set and inverts the result.
        return ~(after ^ RangeChecksums.shift(before ^ .max, by: length))
    }

    /// Returns the checksum of two consecutive ranges from theirs; the second has `length` bytes.
    static func joining(_ first: UInt32, _ second: UInt32, length: UInt64) -> UInt32 {
        shift(first, by: length) ^ second
    }

    private mutating func prefix(to end: UInt64) throws(NeedleError) -> UInt32? {
        let wanted = Int((end - base) / UInt64(RangeChecksums.block))
        while prefixes.count <= wanted {
            let from = base + UInt64((prefixes.count - 1) * RangeChecksums.block)
            let blocks = min(256, wanted + 1 - prefixes.count)
            let bytes = try readBuffer(file, at: from, count: blocks * RangeChecksums.block)
            guard bytes.readableBytes == blocks * RangeChecksums.block else { return nil }
            for index in 0..<blocks {
                guard let last = prefixes.last,
                    let part = bytes.getSlice(
                        at: index * RangeChecksums.block, length: RangeChecksums.block)
                else { return nil }
                prefixes.append(RangeChecksums.extend(last, part))
            }
        }
        let rest = Int((end - base) % UInt64(RangeChecksums.block))
        guard rest > 0 else { return prefixes[wanted] }
        let bytes = try readBuffer(file, at: end - UInt64(rest), count: rest)
        return bytes.readableBytes == rest ? RangeChecksums.extend(prefixes[wanted], bytes) : nil
    }

    /// Returns the remainder after appending `bytes`.
    private static func extend(_ remainder: UInt32, _ bytes: ByteBuffer) -> UInt32 {
        ~CRC32C.checksum(bytes.readableBytesSpan, continuing: ~remainder)
    }

    private static func shift(_ remainder: UInt32, by length: UInt64) -> UInt32 {
        var result = remainder
        var rest = length
        var index = 0
        while rest > 0, index < shifts.count {
            if rest & 1 == 1 { result = multiply(shifts[index], result) }
            rest >>= 1
            index += 1
        }
        return result
    }

    /// Multiplies two polynomials modulo the CRC polynomial; bit 31 represents x^0.
    private static func multiply(_ a: UInt32, _ b: UInt32) -> UInt32 {
        var product: UInt32 = 0
        var factor = b
        var bit: UInt32 = 1 << 31
        while bit > 0 {
            if a & bit != 0 { product ^= factor }
            factor = factor & 1 == 1 ? factor >> 1 ^ polynomial : factor >> 1
            bit >>= 1
        }
        return product
    }
}
