import Glibc
import Log

/// Formats times for pages, whose readers may be in another time zone than the server.
package enum LocalTime {
    /// Returns the server's local time with its zone, as in `2026-01-31 14:05:00 UTC+01:00`.
    package static func text(secondsAgo: Int64 = 0) -> String {
        var now = timespec()
        unsafe clock_gettime(CLOCK_REALTIME, &now)
        var seconds = now.tv_sec - Int(secondsAgo)
        var parts = unsafe tm()
        unsafe localtime_r(&seconds, &parts)
        let offset = unsafe parts.tm_gmtoff
        return "\(Logger.localTime(secondsAgo: secondsAgo).prefix(19)) \(zone(offset))"
    }

    private static func zone(_ offset: Int) -> String {
        guard offset != 0 else { return "UTC" }
        func two(_ value: Int) -> String { value < 10 ? "0\(value)" : "\(value)" }
        let minutes = abs(offset) / 60
        return "UTC\(offset < 0 ? "-" : "+")\(two(minutes / 60)):\(two(minutes % 60))"
    }
}
