package import Model
import Platform

extension Quantity {
    /// Describes an expiry time, as in `expires in 3 days` or `expired 2 hours ago`.
    package static func expiry(at time: Int64) -> String {
        let left = max(0, time) - Int64(clamping: WallClock.seconds)
        return left > 0
            ? "expires in \(Quantity.time(left))" : "expired \(Quantity.time(-left)) ago"
    }
}
