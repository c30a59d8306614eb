/// Decides when a volume with a TTL expires; all times are Unix seconds.
///
/// Code that deletes or forgets a volume must ask with a ``TrustedTime``. Only a forecast, which
/// destroys nothing, may use the wall clock.
package struct VolumeExpiry: Sendable {
    /// The longest grace period between a volume's expiry and its deletion.
    private static let longestGrace: UInt64 = 600

    private let ttl: UInt64
    private let lastWrite: UInt64

    /// Returns `nil` for a TTL of 0; `lastWrite` may be any time after which nothing was written.
    package init?(ttl: UInt64, lastWrite: some BinaryInteger) {
        guard ttl > 0 else { return nil }
        self.ttl = ttl
        self.lastWrite = UInt64(clamping: lastWrite)
    }

    /// Returns the first second in which the volume is expired.
    package func time(_ now: TrustedTime) -> UInt64 { now.latest(lastWrite) + ttl + 1 }

    /// Returns when the volume may be deleted, which is after a grace period of a tenth of the TTL.
    package func deletionTime(_ now: TrustedTime) -> UInt64 {
        time(now) + min(ttl / 10, Self.longestGrace)
    }

    package func isOver(_ now: TrustedTime) -> Bool { now.seconds >= time(now) }

    package func isDeletable(_ now: TrustedTime) -> Bool { now.seconds >= deletionTime(now) }

    /// Returns whether the TTL will have run out by a time of the wall clock.
    package func isExpected(by wallSeconds: UInt64) -> Bool { lastWrite + ttl <= wallSeconds }
}
