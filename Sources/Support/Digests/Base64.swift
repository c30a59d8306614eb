/// Base64 encoding and decoding (RFC 4648).
public enum Base64 {
    private static let alphabet = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

    /// Encodes with the standard alphabet and padding.
    public static func encode(_ bytes: some Sequence<UInt8>) -> String {
        var text: [UInt8] = []
        var bits: UInt32 = 0
        var count = 0
        for byte in bytes {
            bits = bits << 8 | UInt32(byte)
            count += 1
            guard count == 3 else { continue }
            for shift in [18, 12, 6, 0] as [UInt32] {
                text.append(alphabet[Int(bits >> shift & 63)])
            }
            bits = 0
            count = 0
        }
        guard count > 0 else { return String(decoding: text, as: UTF8.self) }
        bits <<= count == 1 ? 16 : 8
        for shift in [18, 12, 6, 0][...count] {
            text.append(alphabet[Int(bits >> UInt32(shift) & 63)])
        }
        for _ in count..<3 { text.append(0x3d) }
        return String(decoding: text, as: UTF8.self)
    }

    /// Encodes with the URL-safe alphabet, without padding.
    public static func encodeURL(_ bytes: [UInt8]) -> String {
        String(
            encode(bytes).compactMap { character -> Character? in
                switch character {
                case "+": "-"
                case "/": "_"
                case "=": nil
                default: character
                }
            })
    }

    /// Decodes the standard alphabet, with or without padding.
    package static func decode(_ text: String) -> [UInt8]? {
        let plain = text.utf8.filter { $0 != UInt8(ascii: "=") && $0 > UInt8(ascii: " ") }.map {
            switch $0 {
            case UInt8(ascii: "+"): UInt8(ascii: "-")
            case UInt8(ascii: "/"): UInt8(ascii: "_")
            default: $0
            }
        }
        return decodeURL(Substring(decoding: plain, as: UTF8.self))
    }

    /// Decodes the URL alphabet without padding; `nil` for anything else.
    public static func decodeURL(_ text: Substring) -> [UInt8]? {
        var bytes: [UInt8] = []
        var bits: UInt32 = 0
        var count = 0
        for byte in text.utf8 {
            // The cases are `A` to `Z`, `a` to `z`, `0` to `9`, `-` and `_`.
            let value: UInt8
            switch byte {
            case 0x41...0x5a: value = byte - 0x41
            case 0x61...0x7a: value = byte - 0x61 + 26
            case 0x30...0x39: value = byte - 0x30 + 52
            case 0x2d: value = 62
            case 0x5f: value = 63
            default: return nil
            }
            bits = bits << 6 | UInt32(value)
            count += 6
            guard count >= 8 else { continue }
            count -= 8
            bytes.append(UInt8(truncatingIfNeeded: bits >> UInt32(count)))
        }
        return count < 6 ? bytes : nil
    }
}
