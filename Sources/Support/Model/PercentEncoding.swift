/// Percent escapes such as `%2C` (RFC 3986, section 2.1).
///
/// Each format escapes other bytes, so the caller says which ones stay as they are.
@usableFromInline
package enum PercentEncoding {
    /// Returns `bytes` as text, with an escape for each byte that is not plain or not ASCII.
    @inlinable
    package static func encode(
        _ bytes: some Sequence<UInt8>, uppercase: Bool = true, keeping isPlain: (UInt8) -> Bool
    ) -> String {
        var text: [UInt8] = []
        text.reserveCapacity(bytes.underestimatedCount)
        for byte in bytes {
            if byte < 0x80, isPlain(byte) {
                text.append(byte)
            } else {
                escape(byte, uppercase: uppercase) { text.append($0) }
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Passes the three bytes of an escape to `write`, for callers that must not allocate.
    @inlinable @inline(__always)
    package static func escape(_ byte: UInt8, uppercase: Bool = true, to write: (UInt8) -> Void) {
        let ten = uppercase ? UInt8(ascii: "A") : UInt8(ascii: "a")
        let high = byte >> 4
        let low = byte & 15
        write(UInt8(ascii: "%"))
        write(high < 10 ? UInt8(ascii: "0") + high : ten + high - 10)
        write(low < 10 ? UInt8(ascii: "0") + low : ten + low - 10)
    }

    /// Replaces each escape by its byte, and leaves malformed escapes unchanged.
    ///
    /// - Parameters:
    ///   - bytes: The encoded text.
    ///   - mark: The byte that starts an escape, which is `=` in mail headers.
    ///   - plusIsSpace: Whether `+` stands for a space, as in a query string.
    package static func decode(
        _ bytes: Span<UInt8>, mark: UInt8 = UInt8(ascii: "%"), plusIsSpace: Bool = false
    ) -> [UInt8] {
        var decoded: [UInt8] = []
        decoded.reserveCapacity(bytes.count)
        var index = 0
        while index < bytes.count {
            let byte = bytes[index]
            if byte == mark, index + 2 < bytes.count, let high = bytes[index + 1].hexValue,
                let low = bytes[index + 2].hexValue
            {
                decoded.append(high << 4 | low)
                index += 3
            } else {
                decoded.append(plusIsSpace && byte == UInt8(ascii: "+") ? UInt8(ascii: " ") : byte)
                index += 1
            }
        }
        return decoded
    }

    /// Replaces each escape by its byte, or returns `nil` if an escape is malformed.
    package static func decodeStrictly(_ bytes: [UInt8]) -> [UInt8]? {
        let decoded = decode(bytes.span)
        // An escape that was decoded has become two bytes shorter.
        let escapes = bytes.count { $0 == UInt8(ascii: "%") }
        return decoded.count == bytes.count - 2 * escapes ? decoded : nil
    }
}
