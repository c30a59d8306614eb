import Glibc
import Model

/// A point in time, which a command prints in the local zone and in a form that it also reads.
struct Moment: CustomStringConvertible, Sendable {
    let nanoseconds: UInt64

    init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }

    /// Returns the first whole millisecond from a time on, so that its text is not before that time.
    init(notBefore nanoseconds: UInt64) { self.init(notAfter: nanoseconds + 999_999) }

    init(notAfter nanoseconds: UInt64) { self.nanoseconds = nanoseconds / 1_000_000 * 1_000_000 }

    /// Returns the local zone's name and its seconds east of UTC, at a Unix second.
    static func zone(at second: Int) -> (name: String, offset: Int) {
        var second = second
        var parts = unsafe tm()
        tzset()
        unsafe localtime_r(&second, &parts)
        return unsafe (parts.tm_zone.map { unsafe String(cString: $0) } ?? "", parts.tm_gmtoff)
    }

    /// The time as in RFC 3339, such as `2026-01-31T14:05:00.250+01:00`.
    var description: String {
        func padded(_ value: Int, _ width: Int = 2) -> String {
            String(repeating: "0", count: max(0, width - "\(value)".count)) + "\(value)"
        }
        let second = Int(nanoseconds / 1_000_000_000)
        let offset = Self.zone(at: second).offset
        let local = max(0, second + offset)
        let date = CivilDate(daysSince1970: local / 86_400)
        let milliseconds = Int(nanoseconds / 1_000_000 % 1000)
        let zone =
            "\(offset < 0 ? "-" : "+")\(padded(abs(offset) / 3600)):\(padded(abs(offset) / 60 % 60))"
        return "\(date.year)-\(padded(date.month))-\(padded(date.day))T"
            + "\(padded(local / 3600 % 24)):\(padded(local / 60 % 60)):\(padded(local % 60))"
            + (milliseconds == 0 ? "" : ".\(padded(milliseconds, 3))") + (offset == 0 ? "Z" : zone)
    }
}
