import Allocation
import Model

/// Raft commands that skip volume ids and needle keys after masters were lost.
///
/// A recovered log may lack the latest allocations, which may be in use on an offline volume
/// server. The margins keep them from being allocated twice.
public enum RescueMargins {
    /// The number of volume ids to skip if the log lacks at most its last entries.
    static let lastVolumeIDs: VolumeID = 1 << 10

    /// The range for the number of volume ids to skip if heartbeats are the only record of used
    /// ids.
    ///
    /// The number is random, because a second replacement master may not learn which ids the first
    /// one allocated. It stays below the largest jump accepted from a heartbeat.
    static let unknownVolumeIDs: ClosedRange<VolumeID> = 1 << 16...1 << 18

    /// The commands for a log that may lack the latest allocations and changes of replica sets.
    public static var recovery: [[UInt8]] {
        [
            volumeIDs(lastVolumeIDs),
            MasterCommand.reserveKeys(count: MasterState.keyBatch).encoded,
            MasterCommand.clearLegacyMembers.encoded,
        ]
    }

    /// Returns the commands for an empty log that takes over a cluster in the recovery epoch
    /// `epoch`.
    ///
    /// Each epoch starts above the ids and keys that the previous one can have allocated.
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
