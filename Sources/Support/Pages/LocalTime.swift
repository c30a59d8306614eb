import Glibc
import Model

/// Formats times for pages, whose readers may be in another time zone than the server.
package enum LocalTime {
    /// Returns the server's local time with its zone, as in `2026-01-31 14:05:00 UTC+01:00`.
    package static func text(secondsAgo: Int64 = 0) -> String {
        var now = timespec()
        unsafe clock_gettime(CLOCK_REALTIME, &now)
        let time = Timestamp(seconds: Int64(now.tv_sec) - secondsAgo)
        return "\(time.localText("YYYY-MM-DD hh:mm:ss")) UTC\(time.localOffsetText ?? "")"
    }
}
