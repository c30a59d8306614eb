import Model
import Needles
import Platform

/// When a volume with a time to live is over.
///
/// Times are unix seconds.
enum Expiry {
    /// The longest time between a volume's end and its deletion, seconds.
    static let longestDelay: UInt64 = 600
    /// How long after its deletion a volume is still reported as expired, seconds.
    static let reportedSeconds: UInt64 = 3600

    /// Now, unix seconds.
    static func now() -> UInt64 { WallClock.seconds }

    /// Whether the last write is older than the volume's time to live.
    ///
    /// An empty volume is never over.
    static func isOver(_ volume: VolumeInfo, now: UInt64) -> Bool {
        guard let end = end(of: volume) else { return false }
        return now > end
    }

    /// Whether it has been over for a tenth of its time to live, or ten minutes: nobody reads it
    /// any more.
    static func isDeletable(_ volume: VolumeInfo, now: UInt64) -> Bool {
        guard let end = end(of: volume) else { return false }
        return now > end + min(volume.ttl.seconds / 10, longestDelay)
    }

    private static func end(of volume: VolumeInfo) -> UInt64? {
        let superBlockBytes: UInt64 = 8
        guard !volume.ttl.isNone, volume.size > superBlockBytes, volume.modifiedAtSecond > 0 else {
            return nil
        }
        return UInt64(volume.modifiedAtSecond) + volume.ttl.seconds
    }
}
