import Model
import Needles
import Platform

/// The expiry rules for volumes with a TTL; all times are in Unix seconds.
enum Expiry {
    /// The maximum grace period between a volume's expiry and its deletion, in seconds.
    static let longestDelay: UInt64 = 600
    /// How long heartbeats report a deleted volume as expired, in seconds.
    static let reportedSeconds: UInt64 = 3600

    /// Whether the last write is older than the volume's TTL; an empty volume never expires.
    static func isOver(_ volume: VolumeInfo, now: TrustedTime) -> Bool {
        time(of: volume, now).map { now.seconds >= $0 } ?? false
    }

    static func isDeletable(_ volume: VolumeInfo, now: TrustedTime) -> Bool {
        deletionTime(of: volume, now).map { now.seconds >= $0 } ?? false
    }

    /// Returns when the volume will have expired and its grace period will also have passed.
    ///
    /// The grace period is a tenth of the TTL, but at most ``longestDelay``.
    static func deletionTime(of volume: VolumeInfo, _ now: TrustedTime) -> UInt64? {
        time(of: volume, now).map { $0 + min(volume.ttl.seconds / 10, longestDelay) }
    }

    /// Returns the first second in which the volume is expired, or `nil` if it never expires.
    static func time(of volume: VolumeInfo, _ now: TrustedTime) -> UInt64? {
        let superBlockBytes: UInt64 = 8
        guard !volume.ttl.isNone, volume.size > superBlockBytes, volume.modifiedAtSecond > 0 else {
            return nil
        }
        return now.latest(UInt64(volume.modifiedAtSecond)) + volume.ttl.seconds + 1
    }
}
