import Bytes
import Model

extension ByteBuffer {
    /// Writes the JSON response to an assign: `{"fid":"3,01637037d6","url":…}`.
    mutating func write(_ assigned: Assigned) {
        writeStaticString("{\"fid\":\"")
        write(assigned.fid)
        writeBytes(assigned.target.fragment)
        write(decimal: assigned.count)
        writeInteger(0x7d as UInt8)
    }

    /// Writes a file id as `3,01637037d6`.
    mutating func write(_ fid: FileID) {
        // The longest file id has 10 volume digits, a comma, 16 key digits and 8 cookie digits.
        unsafe writeWithUnsafeMutableBytes(minimumWritableBytes: 35) { memory in
            var text = unsafe Digits(memory)
            unsafe text.write(decimal: UInt64(fid.volume))
            unsafe text.write(0x2c)
            // The key is written without leading zero bytes, but with at least one byte.
            let keyDigits = max(2, (71 - fid.key.leadingZeroBitCount) / 8 * 2)
            let high = UInt32(fid.key >> 32)
            let low = UInt32(truncatingIfNeeded: fid.key)
            if keyDigits > 8 { unsafe text.write(hexadecimal: high, digits: keyDigits - 8) }
            unsafe text.write(hexadecimal: low, digits: min(keyDigits, 8))
            unsafe text.write(hexadecimal: fid.cookie, digits: 8)
            return unsafe text.count
        }
    }

    mutating func write(decimal number: UInt64) {
        unsafe writeWithUnsafeMutableBytes(minimumWritableBytes: 20) { memory in
            var text = unsafe Digits(memory)
            unsafe text.write(decimal: number)
            return unsafe text.count
        }
    }
}

/// Writes ASCII digits to raw memory; the caller must reserve enough space.
@unsafe private struct Digits {
    private let memory: UnsafeMutableRawBufferPointer
    private(set) var count = 0

    init(_ memory: UnsafeMutableRawBufferPointer) { unsafe self.memory = memory }

    mutating func write(_ byte: UInt8) {
        unsafe memory[count] = byte
        unsafe count += 1
    }

    mutating func write(decimal number: UInt64) {
        var digits = 1
        var rest = number
        while rest >= 10 {
            rest /= 10
            digits += 1
        }
        rest = number
        for position in stride(from: unsafe count + digits - 1, through: unsafe count, by: -1) {
            unsafe memory[position] = 0x30 + UInt8(truncatingIfNeeded: rest % 10)
            rest /= 10
        }
        unsafe count += digits
    }

    /// Writes the last `digits` of eight hexadecimal digits; it needs room for all eight.
    mutating func write(hexadecimal number: UInt32, digits: Int) {
        // Spread the nibbles over the bytes of a word, and convert them to ASCII all at once.
        var word = UInt64(number)
        word = (word | word << 16) & 0x0000_ffff_0000_ffff
        word = (word | word << 8) & 0x00ff_00ff_00ff_00ff
        word = (word | word << 4) & 0x0f0f_0f0f_0f0f_0f0f
        let letters: UInt64 = ((word &+ 0x0606_0606_0606_0606) >> 4) & 0x0101_0101_0101_0101
        word &+= 0x3030_3030_3030_3030 &+ letters &* 0x27
        word &<<= UInt64(64 - 8 * digits)
        unsafe memory.storeBytes(of: word.bigEndian, toByteOffset: count, as: UInt64.self)
        unsafe count += digits
    }
}
