import Allocation
import Model

/// Raft commands that skip a margin of volume ids and needle keys after masters were lost.
///
/// A recovered Raft log may lack the latest allocations, and an offline volume server may be using
/// those ids and keys. Skipping ahead keeps them from being allocated twice.
public enum RescueMargins {
    /// The number of volume ids to skip when a Raft log survived, and may lack only its latest
    /// entries.
    static let lastVolumeIDs: VolumeID = 1 << 10

    /// The range from which the number of volume ids to skip is drawn when no Raft log survived.
    ///
    /// The new master then knows only the ids that heartbeats report. If that master is lost too,
    /// its successor may see the same heartbeats, and with a fixed margin would allocate the same
    /// ids again. So the number is random. The range stays below ``MasterState/volumeIDJump``, the
    /// largest increase accepted from a heartbeat.
    static let unknownVolumeIDs: ClosedRange<VolumeID> = 1 << 16...1 << 18

    /// The range from which a cluster without a Raft log draws the key after which it assigns.
    ///
    /// Two clusters then hardly ever assign the same key. The range lies above the keys that count
    /// from 1, and far enough below 2^40 that a key keeps its five bytes in a file id.
    static let firstKeys: ClosedRange<NeedleKey> = 1 << 36...1 << 39

    /// The commands that `weed raft recover` appends to the surviving log, because the log may lack
    /// the latest allocations and changes of volumes' members.
    public static var recovery: [[UInt8]] {
        [
            volumeIDs(lastVolumeIDs),
            MasterCommand.reserveKeys(count: MasterState.keyBatch).encoded,
            MasterCommand.clearUnverifiable.encoded,
        ]
    }

    /// Returns the commands with which `weed raft adopt` initializes a new master after all masters
    /// were lost.
    ///
    /// `recoveryNumber` is the new recovery number. Its upper half counts recoveries and adoptions,
    /// including this one. The margins grow with that count, so that the new master starts above
    /// the ids and keys allocated since the previous adoption. Masters that have lost the count
    /// repeat it, so the keys also get a random part. They stay below 2^53, which JSON keeps exact.
    public static func adoption(recoveryNumber: UInt64) -> [[UInt8]] {
        let steps = min(recoveryNumber >> 32, 4000)
        return (0..<steps).map { _ in volumeIDs(MasterState.volumeIDBatch) }
            + [MasterCommand.raiseKeyCeiling(steps << 41 + .random(in: firstKeys)).encoded]
    }

    private static func volumeIDs(_ count: UInt32) -> [UInt8] {
        let request = RequestID(high: .random(in: 0 ... .max), low: .random(in: 0 ... .max))
        return MasterCommand.allocateVolumeIDs(count: count, request: request).encoded
    }
}
