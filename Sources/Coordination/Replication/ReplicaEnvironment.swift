package import Model
package import Needles
package import ReplicaControl

/// The services that replication needs from its server: volumes, threads, clocks and the network.
///
/// The simulator supplies its own, so nothing in this module reads a clock or starts a thread.
package protocol ReplicaEnvironment: Sendable {
    /// Returns the volume if it is open on this server.
    func volume(_ id: VolumeID) -> Volume?
    /// Returns the persistent id of the directory that contains a volume.
    func directoryID(of volume: Volume) -> String
    /// Deletes the open replica of a volume; may block.
    ///
    /// A duplicate of the volume in another directory is kept.
    func delete(_ id: VolumeID) throws
    /// Begins to move a volume to another directory, or throws why it cannot; may block.
    func beginMove(of volume: Volume, to directory: DirectoryID) throws -> VolumeMove
    /// Returns the number of pending hints for a volume.
    func hints(of id: VolumeID) -> Int
    /// Discards the hints of a volume that has left compatibility mode.
    func dropHints(of id: VolumeID)
    /// Requests a heartbeat, without blocking, because the status of a replica has changed.
    func statusChanged()

    /// Runs `work` on a thread that may block on the volume's disk.
    ///
    /// `isLong` marks long-running work, which the implementation must not let delay short work.
    func run<R: Sendable>(
        for id: VolumeID, isLong: Bool, _ work: @escaping @Sendable () throws -> R
    ) async throws(StepError) -> R
    /// Calls `work` after `delay`, on any thread, and never before this call has returned.
    func after(_ delay: Duration, _ work: @escaping @Sendable () -> Void)
    /// Reads from another replica.
    func read(_ read: PeerRead, from address: PeerAddress) async throws(StepError) -> PeerReadReply
    /// Checks that `peer` accepts changes from this server; `completion` gets the error, if any.
    func check(_ peer: String, _ completion: @escaping @Sendable (String?) -> Void)
    /// Does what ``Change/probe(_:_:_:)`` does, for a key that no change of this server has.
    func probe(
        _ peer: String, in id: VolumeID, key: NeedleKey, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void)
    /// Asks the member at `peer` to confirm this server's replica; `completion` gets `nil` unless it has.
    func requestLease(
        on id: VolumeID, from peer: String, _ completion: @escaping @Sendable (LeaseGrant?) -> Void)
    /// Like ``requestLease(on:from:_:)``, but asks the leader.
    func requestLease(
        fromLeader request: LeaseRequest, _ completion: @escaping @Sendable (LeaseGrant?) -> Void)
    /// Returns whether two files are known to be equal after decompression; may block.
    func decompressesEqually(_ own: StoredNeedle, _ other: NeedleContent) -> Bool

    /// Monotonic time.
    var now: Duration { get }
    /// Unix nanoseconds; may step in either direction.
    var wallClock: UInt64 { get }
    func random() -> UInt64
}

extension ReplicaEnvironment {
    /// Treats differently compressed files as unequal, which is the safe default without gzip
    /// support.
    package func decompressesEqually(_ own: StoredNeedle, _ other: NeedleContent) -> Bool { false }
}
