package import Model
import Platform

extension Quantity {
    /// Describes an expiry time by this machine's clock.
    package static func expiry(at time: Int64) -> String {
        expiry(at: time, now: Int64(clamping: WallClock.seconds))
    }
}
