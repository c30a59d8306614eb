import Model
import Needles
import Platform

/// The expiry rules for volumes with a TTL; all times are in Unix seconds.
enum Expiry {
    /// The maximum grace period between a volume's expiry and its deletion, in seconds.
    static let longestDelay: UInt64 = 600
    /// How long heartbeats report a deleted volume as expired, in seconds.
    static let reportedSeconds: UInt64 = 3600

    static func now() -> UInt64 { WallClock.seconds }

    /// Whether the last write is older than the volume's TTL; an empty volume never expires.
    static func isOver(_ volume: VolumeInfo, now: UInt64) -> Bool {
        time(of: volume).map { now >= $0 } ?? false
    }

    static func isDeletable(_ volume: VolumeInfo, now: UInt64) -> Bool {
        deletionTime(of: volume).map { now >= $0 } ?? false
    }

    /// Returns when the volume will have expired and its grace period will also have passed.
    ///
    /// The grace period is a tenth of the TTL, but at most ``longestDelay``.
    static func deletionTime(of volume: VolumeInfo) -> UInt64? {
        time(of: volume).map { $0 + min(volume.ttl.seconds / 10, longestDelay) }
    }

    /// Returns the first second in which the volume is expired, or `nil` if it never expires.
    static func time(of volume: VolumeInfo) -> UInt64? {
        let superBlockBytes: UInt64 = 8
        guard !volume.ttl.isNone, volume.size > superBlockBytes, volume.modifiedAtSecond > 0 else {
            return nil
        }
        return UInt64(volume.modifiedAtSecond) + volume.ttl.seconds + 1
    }
}
