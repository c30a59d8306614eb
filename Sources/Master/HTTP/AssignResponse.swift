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
            unsafe text.write(hexadecimal: fid.key, digits: keyDigits)
            unsafe text.write(hexadecimal: UInt64(fid.cookie), digits: 8)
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

    mutating func write(hexadecimal number: UInt64, digits: Int) {
        var shift = UInt64(digits * 4)
        while shift > 0 {
            shift -= 4
            let digit = UInt8(truncatingIfNeeded: number >> shift) & 15
            unsafe write(digit < 10 ? 0x30 + digit : 0x57 + digit)
        }
    }
}
