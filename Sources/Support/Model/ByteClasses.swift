extension UInt8 {
    /// Whether the byte is an ASCII letter or digit.
    @inlinable
    package var isAlphanumeric: Bool {
        switch self {
        case 0x30...0x39, 0x41...0x5a, 0x61...0x7a: true
        default: false
        }
    }

    /// Whether the byte needs no escape in any part of a URL (RFC 3986, `unreserved`).
    @inlinable
    package var isUnreserved: Bool {
        switch Unicode.Scalar(self) {
        case "-", ".", "_", "~": true
        default: isAlphanumeric
        }
    }

    /// The value of a hexadecimal digit of either case.
    @inlinable
    package var hexValue: UInt8? {
        // Cookies are random, so a branch on digit versus letter would often be mispredicted. Bit n
        // of the mask is set if the byte "0" + n is a hexadecimal digit.
        let digits: UInt64 = 0x007e_0000_007e_03ff
        let bit = UInt64(self &- 0x30)
        guard bit < 64, digits &>> bit & 1 == 1 else { return nil }
        return self & 15 &+ 9 &* (self >> 6)
    }
}

extension [UInt8] {
    /// The bytes as lowercase hexadecimal digits.
    package var hex: String {
        func digit(_ value: UInt8) -> UInt8 { value + (value < 10 ? 0x30 : 0x57) }
        return unsafe String(unsafeUninitializedCapacity: 2 * count) { text in
            for index in indices {
                unsafe text[2 * index] = digit(self[index] >> 4)
                unsafe text[2 * index + 1] = digit(self[index] & 15)
            }
            return 2 * count
        }
    }
}
