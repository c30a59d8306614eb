import Allocation
import Model

/// Commands that put a distance between what a rescued log knows to be taken and what is given out next:
/// what the lost masters gave out last may be on a volume server that is away.
public enum RescueMargins {
    /// Volume ids for what a log may lack that was written almost to the end.
    static let lastVolumeIDs: VolumeID = 1 << 10

    /// Volume ids for all that nobody knows of beside what volume servers report.
    ///
    /// By chance: of two masters that begin so, one after the other, the second may not hear of what the first
    /// one gave out. Less than the largest step that is believed of a report.
    static let unknownVolumeIDs: ClosedRange<VolumeID> = 1 << 16...1 << 18

    /// For a log that may lack the last allocations, and which copies of volumes were replaced last.
    public static var recovery: [[UInt8]] {
        [
            volumeIDs(lastVolumeIDs),
            MasterCommand.reserveKeys(count: MasterState.keyBatch).encoded,
            MasterCommand.clearLegacyMembers.encoded,
        ]
    }

    /// For a log that knows of no allocation, in this epoch of its cluster.
    ///
    /// Each epoch begins above what the one before it can have given out.
    public static func adoption(epoch: UInt64) -> [[UInt8]] {
        let steps = min(max(epoch >> 32, 2) - 1, 4000)
        return (0..<steps).map { _ in volumeIDs(MasterState.volumeIDBatch) }
            + [MasterCommand.raiseKeyCeiling(steps << 40).encoded]
    }

    private static func volumeIDs(_ count: UInt32) -> [UInt8] {
        let request = RequestID(high: .random(in: 0 ... .max), low: .random(in: 0 ... .max))
        return MasterCommand.allocateVolumeIDs(count: count, request: request).encoded
    }
}
