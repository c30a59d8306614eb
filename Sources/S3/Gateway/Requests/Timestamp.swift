import HTTPServer
import Model

extension Timestamp {
    /// Reads an HTTP date, as SDKs send it, or a time as a listing shows it.
    static func second(_ time: String) -> Int64? {
        HTTPDate.parse(time) ?? Timestamp(iso8601: time)?.seconds
    }
}
