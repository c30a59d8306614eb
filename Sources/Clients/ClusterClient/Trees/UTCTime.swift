import Glibc

/// Times as text, such as `2026-01-31T14:05:00.250000000Z`.
package enum UTCTime {
    /// The Unix seconds of the years 1 to 9999.
    static let range = -62_135_596_800...253_402_300_799

    package static func text(seconds: Int, nanoseconds: Int32? = nil) -> String {
        var (time, parts) = unsafe (seconds, tm())
        unsafe gmtime_r(&time, &parts)
        func digits(_ value: Int32, _ count: Int = 2) -> Substring {
            "\(1_000_000_000 + Int(value))".suffix(count)
        }
        let day = unsafe [
            digits(parts.tm_year + 1900, 4), digits(parts.tm_mon + 1), digits(parts.tm_mday),
        ]
        let clock = unsafe [digits(parts.tm_hour), digits(parts.tm_min), digits(parts.tm_sec)]
        let fraction = nanoseconds.map { ".\(digits($0, 9))" } ?? ""
        return "\(day.joined(separator: "-"))T\(clock.joined(separator: ":"))\(fraction)Z"
    }

    /// Parses a time with nanoseconds.
    static func parse(_ text: ArraySlice<UInt8>) -> (seconds: Int, nanoseconds: Int32)? {
        let zero = UInt8(ascii: "0")
        guard
            text.elementsEqual(
                "0000-00-00T00:00:00.000000000Z".utf8,
                by: { $1 == zero ? $0 &- zero < 10 : $0 == $1 })
        else { return nil }
        func number(_ start: Int, _ count: Int = 2) -> Int32 {
            text.dropFirst(start).prefix(count).reduce(0) { $0 * 10 + Int32($1 - zero) }
        }
        var parts = unsafe tm()
        unsafe parts.tm_year = number(0, 4) - 1900
        unsafe parts.tm_mon = number(5) - 1
        unsafe parts.tm_mday = number(8)
        unsafe parts.tm_hour = number(11)
        unsafe parts.tm_min = number(14)
        unsafe parts.tm_sec = number(17)
        return (unsafe timegm(&parts), number(20, 9))
    }
}
