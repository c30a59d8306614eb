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
        tzset()
        return Timestamp(seconds: second).localZone
    }

    /// The time as in RFC 3339, such as `2026-01-31T14:05:00.250+01:00`.
    var description: String {
        tzset()
        let (second, rest) = nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
        let time = Timestamp(seconds: second, nanoseconds: Int(rest))
        let layout = rest < 1_000_000 ? "YYYY-MM-DDThh:mm:ss" : "YYYY-MM-DDThh:mm:ss.fff"
        return time.localText(layout) + (time.localOffsetText ?? "Z")
    }
}
