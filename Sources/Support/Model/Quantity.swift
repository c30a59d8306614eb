/// Human-readable formatting of sizes, durations and counts.
package enum Quantity {
    /// Formats a byte count with a decimal unit, as in `1.5 GB`.
    package static func size(_ bytes: UInt64) -> String {
        var value = Double(bytes)
        var unit = "bytes"
        for next in ["kB", "MB", "GB", "TB", "PB"] where value >= 1000 {
            value = value / 1000
            unit = next
        }
        guard unit != "bytes" else { return bytes == 1 ? "1 byte" : "\(bytes) bytes" }
        let tenths = Int((value * 10).rounded())
        return value >= 100 ? "\(tenths / 10) \(unit)" : "\(tenths / 10).\(tenths % 10) \(unit)"
    }

    /// Describes an expiry time in Unix seconds, as in `expires in 3 days` or `expired 2 h ago`.
    package static func expiry(at time: Int64, now: Int64) -> String {
        let left = max(0, time) - now
        return left > 0 ? "expires in \(Self.time(left))" : "expired \(Self.time(-left)) ago"
    }

    /// Formats a duration in a single unit, as in `90 s` or `3 h`.
    package static func time(_ seconds: Int64) -> String {
        switch seconds {
        case ..<120: "\(seconds) s"
        case ..<7200: "\(seconds / 60) min"
        case ..<172_800: "\(seconds / 3600) h"
        default: "\(seconds / 86_400) days"
        }
    }

    /// Formats a count with its noun, as in `2 volumes`; pass `many` for an irregular plural.
    package static func count(
        _ number: some BinaryInteger, _ one: String, _ many: String? = nil
    ) -> String {
        number == 1 ? "1 \(one)" : "\(number) \(many ?? one + "s")"
    }
}
