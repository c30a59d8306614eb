/// Hides the cookies of file ids from untrusted callers: `3,01637037d6` becomes `3,01xxxxxxxx`.
///
/// Unless reads require tokens, a file id is enough to read the file. Ids reach status pages inside
/// log lines and reports from other servers, which may run SeaweedFS. They cannot all be
/// masked where they originate, so the finished response is masked.
package enum CookieMask {
    private static let cookieDigits = 8
    /// The text that precedes a cookie without a file id in the storage engine's error messages.
    ///
    /// These cookies are printed without leading zeros, so they can have fewer than eight digits.
    private static let label = Array("cookie ".utf8)

    /// Returns plain text or HTML with all cookies hidden.
    package static func text(_ text: String) -> String {
        var bytes = Array(text.utf8)
        mask(&bytes, in: bytes.indices)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Hides cookies in JSON, but only within strings, since a list of numbers can resemble a file
    /// id.
    package static func json(_ json: some Sequence<UInt8>) -> [UInt8] {
        var bytes = Array(json)
        var stringStart: Int?
        var index = 0
        while index < bytes.count {
            if bytes[index] == UInt8(ascii: "\"") {
                if let stringStart { mask(&bytes, in: stringStart..<index) }
                stringStart = stringStart == nil ? index + 1 : nil
            }
            index += bytes[index] == UInt8(ascii: "\\") ? 2 : 1
        }
        return bytes
    }

    /// Replaces the digits of every cookie within `range` with `x`.
    private static func mask(_ bytes: inout [UInt8], in range: Range<Int>) {
        var start = range.lowerBound
        while start < range.upperBound {
            var end = start
            while end < range.upperBound, isHexDigit(bytes[end]) { end += 1 }
            if end - start >= 4,
                endsInCookie(bytes[start..<end], after: bytes[range.lowerBound..<start])
            {
                for index in max(start, end - cookieDigits)..<end {
                    bytes[index] = UInt8(ascii: "x")
                }
            }
            start = end + 1
        }
    }

    private static func endsInCookie(_ run: ArraySlice<UInt8>, after text: ArraySlice<UInt8>)
        -> Bool
    {
        if text.suffix(label.count).elementsEqual(label) { return true }
        guard run.count >= cookieDigits, let separator = text.last,
            let last = text.dropLast().last, isDigit(last)
        else { return false }
        // An id can be spelled `3,01637037d6`, `/3/01637037d6` or `3%2C01637037d6`. In the last
        // form the separator is `%`, because `2C` is part of the hexadecimal run.
        guard separator == UInt8(ascii: "/") else { return ",%".utf8.contains(separator) }
        return run.count > cookieDigits && text.dropLast().last { !isDigit($0) } == separator
    }

    private static func isDigit(_ byte: UInt8) -> Bool { byte >= 0x30 && byte <= 0x39 }

    private static func isHexDigit(_ byte: UInt8) -> Bool {
        isDigit(byte) || (byte | 0x20 >= 0x61 && byte | 0x20 <= 0x66)
    }
}
