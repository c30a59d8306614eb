/// Formats the `Content-Disposition` header of a file.
///
/// A name that is an HTTP token is written as is, other printable ASCII is quoted, and anything
/// else uses `filename*=utf-8''` with percent escapes (RFC 6266, RFC 8187).
struct Disposition {
    private var short = [256 of UInt8](repeating: 0)
    private var count = 0
    /// Heap storage for a value that does not fit into `short`.
    private var long: [UInt8] = []

    /// Formats the header value; `name` must not be empty.
    init(name: Span<UInt8>, isAttachment: Bool) {
        let form = Disposition.form(of: name)
        let start: StaticString = isAttachment ? "attachment; filename" : "inline; filename"
        count = start.utf8CodeUnitCount
        // The index is bounded by the literal's length.
        for i in 0..<count { short[i] = unsafe start.utf8Start[i] }
        guard form == .escaped || name.count > Disposition.shortName else {
            putShort(name, isQuoted: form == .quoted)
            return
        }
        switch form {
        case .token:
            put("=")
            for i in name.indices { put(name[i]) }
        case .quoted:
            put("=\"")
            for i in name.indices {
                if name[i] == 0x22 || name[i] == 0x5c { put(0x5c) }
                put(name[i])
            }
            put("\"")
        case .escaped:
            put("*=utf-8''")
            for i in name.indices {
                if Disposition.isPlain(name[i]) {
                    put(name[i])
                } else {
                    put(0x25)
                    put(Disposition.digit(name[i] >> 4))
                    put(Disposition.digit(name[i] & 15))
                }
            }
        }
    }

    /// Calls `body` with the header value.
    func withSpan<R>(_ body: (Span<UInt8>) -> R) -> R {
        long.isEmpty ? body(short.span.extracting(0..<count)) : body(long.span)
    }

    /// The name length that fits into `short` even if every byte needs a backslash.
    private static let shortName = 100

    /// Appends a short name without per-byte capacity checks.
    private mutating func putShort(_ name: Span<UInt8>, isQuoted: Bool) {
        var end = count
        short[end] = 0x3d
        end += 1
        if isQuoted {
            short[end] = 0x22
            end += 1
        }
        for i in name.indices {
            if name[i] == 0x22 || name[i] == 0x5c {
                short[end] = 0x5c
                end += 1
            }
            short[end] = name[i]
            end += 1
        }
        if isQuoted {
            short[end] = 0x22
            end += 1
        }
        count = end
    }

    private enum Form {
        case token, quoted, escaped
    }

    private static func form(of name: Span<UInt8>) -> Form {
        // Each pair is a 128-bit set of ASCII codes: `special` needs quotes, `control` needs
        // escapes.
        let special: (UInt64, UInt64) = (0xfc00_9305_0000_0200, 0x0000_0000_3800_0001)
        let control: (UInt64, UInt64) = (0x0000_0000_ffff_fdff, 0x8000_0000_0000_0000)
        var isQuoted = name.isEmpty
        for i in name.indices {
            let byte = name[i]
            guard byte < 0x80 else { return .escaped }
            let bit = UInt64(1) &<< UInt64(byte & 63)
            guard (byte < 64 ? control.0 : control.1) & bit == 0 else { return .escaped }
            if (byte < 64 ? special.0 : special.1) & bit != 0 { isQuoted = true }
        }
        return isQuoted ? .quoted : .token
    }

    /// Whether a byte needs no escape in the `filename*` form.
    private static func isPlain(_ byte: UInt8) -> Bool {
        byte > 0x20 && byte < 0x7f && !isSpecial(byte) && byte != 0x2a && byte != 0x27
            && byte != 0x25
    }

    /// Returns whether a byte is one of the separators of RFC 2045: `()<>@,;:\"/[]?=`.
    private static func isSpecial(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x28, 0x29, 0x3c, 0x3e, 0x40, 0x2c, 0x3b, 0x3a, 0x5c, 0x22, 0x2f, 0x5b, 0x5d, 0x3f,
            0x3d:
            true
        default: false
        }
    }

    private static func digit(_ value: UInt8) -> UInt8 {
        value < 10 ? 0x30 + value : 0x41 + value - 10
    }

    private mutating func put(_ text: StaticString) {
        // The index is bounded by the literal's length.
        for i in 0..<text.utf8CodeUnitCount { put(unsafe text.utf8Start[i]) }
    }

    private mutating func put(_ byte: UInt8) {
        if long.isEmpty, count < short.count {
            short[count] = byte
            count += 1
            return
        }
        if long.isEmpty { for i in 0..<count { long.append(short[i]) } }
        long.append(byte)
    }
}
