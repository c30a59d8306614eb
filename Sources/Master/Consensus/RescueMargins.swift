import Allocation
import Model

/// Raft commands that skip a margin of volume ids and needle keys after masters were lost.
///
/// A recovered Raft log may lack the latest allocations, and an offline volume server may be using
/// those ids and keys. Skipping ahead keeps them from being allocated twice.
public enum RescueMargins {
    /// The number of volume ids to skip if the log lacks at most its last entries.
    static let lastVolumeIDs: VolumeID = 1 << 10

    /// The range for the number of volume ids to skip if only heartbeats show which ids are in use.
    ///
    /// The number is random: if the replacement master is lost too, the next one may see the same
    /// heartbeats, and a fixed margin would give it the same ids. The range stays below
    /// ``MasterState/volumeIDJump``, the largest increase accepted from a heartbeat.
    static let unknownVolumeIDs: ClosedRange<VolumeID> = 1 << 16...1 << 18

    /// The commands for a log that may lack the latest allocations and changes of replica sets.
    public static var recovery: [[UInt8]] {
        [
            volumeIDs(lastVolumeIDs),
            MasterCommand.reserveKeys(count: MasterState.keyBatch).encoded,
            MasterCommand.clearLegacyMembers.encoded,
        ]
    }

    /// Returns the commands with which a new, empty master adopts a cluster without masters.
    ///
    /// The margins grow with the cluster's recovery `epoch`, so that each adoption starts above the
    /// ids and keys that were allocated after the previous one.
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
