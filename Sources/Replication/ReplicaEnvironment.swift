package import Model
package import Needles
package import ReplicaControl

/// What replication needs of its server: volumes, threads, time and other servers.
///
/// The simulator supplies its own, so nothing in this module reads a clock or starts a thread.
package protocol ReplicaEnvironment: Sendable {
    /// The volume, if it is open here.
    func volume(_ id: VolumeID) -> Volume?
    /// The lasting id of the directory that has a volume.
    func directoryID(of volume: Volume) -> String
    /// Deletes the open replica of a volume, and no second copy of it. Blocks.
    func delete(_ id: VolumeID) throws
    /// How many hints of a volume wait for replay.
    func hints(of id: VolumeID) -> Int
    /// Discards them: the volume has left compatibility mode.
    func dropHints(of id: VolumeID)
    /// The status of a replica has changed, so a heartbeat is due. Does not block.
    func statusChanged()

    /// Runs `work` on a thread that may wait for the disk of a volume; long work must not delay short work.
    func run<R: Sendable>(
        for id: VolumeID, isLong: Bool, _ work: @escaping @Sendable () throws -> R
    ) async throws(StepError) -> R
    /// Calls `work` after `delay`, on any thread, and never before this call has returned.
    func after(_ delay: Duration, _ work: @escaping @Sendable () -> Void)
    /// Reads from another replica.
    func read(_ read: PeerRead, from address: PeerAddress) async throws(StepError) -> PeerReadReply
    /// Asks whether the server at `peer` would take changes from this one; `completion` gets the reason if not.
    func check(_ peer: String, _ completion: @escaping @Sendable (String?) -> Void)
    /// Whether two files have the same bytes once they are decompressed; `false` if that cannot be told.
    ///
    /// Blocks.
    func decompressesEqually(_ own: StoredNeedle, _ other: NeedleContent) -> Bool

    /// Monotonic time.
    var now: Duration { get }
    /// Unix nanoseconds; may step in either direction.
    var wallClock: UInt64 { get }
    func random() -> UInt64
}

extension ReplicaEnvironment {
    /// Without gzip, files that are compressed otherwise count as different, which loses nothing.
    package func decompressesEqually(_ own: StoredNeedle, _ other: NeedleContent) -> Bool { false }
}
