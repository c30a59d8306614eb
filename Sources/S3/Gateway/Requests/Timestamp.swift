import HTTPServer

/// Reads the times in requests' headers and documents as Unix seconds.
enum Timestamp {
    /// Reads a time such as `2026-01-02T15:04:05.000Z`.
    static func second(iso8601 time: String) -> Int64? {
        guard time.hasSuffix("Z") else { return nil }
        return SignatureClaim.second(time.prefix(19).filter { $0 != "-" && $0 != ":" } + "Z")
    }

    /// Reads an HTTP date, as SDKs send it, or a time as a listing shows it.
    static func second(_ time: String) -> Int64? { HTTPDate.parse(time) ?? second(iso8601: time) }
}
