package import Model
package import Needles
package import Platform
package import ReplicaControl

/// The services that a ``UnconvertedHost`` needs from its server; calls to other servers block.
package protocol UnconvertedEnvironment: Sendable {
    func isLocal(_ server: PeerAddress) -> Bool
    /// Returns whether the disk of a data directory has stopped responding.
    func isStalled(_ directory: Int) -> Bool
    /// Returns whether this server has a replica of the volume, even one that is not open.
    func hasReplica(of id: VolumeID) -> Bool
    /// Asks the leader which servers serve a volume: its members, or else the holders of its shards.
    ///
    /// The result is empty if the leader knows that none does. Without such an answer, it throws.
    func servers(of id: VolumeID) throws(StepError) -> [PeerAddress]
    /// Asks the leader where SeaweedFS's shards of a volume are.
    func unconvertedLocations(of id: VolumeID) throws(StepError) -> [ShardLocation]
    /// Makes calls in parallel, and returns their results in order.
    ///
    /// Unless `isPatient` is set, a slow server soon counts as unreachable.
    func send(_ calls: [UnconvertedCall], isPatient: Bool) -> [Result<UnconvertedReply, StepError>]
    /// Atomically creates a joining replica of about `bytes`, with the records that `fill` writes.
    func buildReplica(
        _ name: VolumeName, diskType: String, bytes: UInt64,
        _ fill: (inout DataFileWriter) throws -> Void) throws
    /// Requests a heartbeat, without blocking.
    func statusChanged()

    /// Monotonic time.
    var now: Duration { get }
    /// Unix nanoseconds.
    var wallClock: UInt64 { get }
    /// The time that the wall clock has skipped, which does not count toward the age of files.
    var clockCorrections: [TrustedTime.Correction] { get }
    func random() -> UInt64
}

/// A request from one holder of SeaweedFS's shards to another.
package struct UnconvertedRequest: Sendable {
    /// The largest number of bytes of a shard that one request reads.
    package static let lengthLimit = 256 << 10

    package enum Query: Sendable {
        /// Reads bytes of a shard, unless the file with a nonzero `key` is deleted.
        case shard(Int, offset: UInt64, length: Int, key: NeedleKey)
        /// Durably deletes a file on this holder only.
        case delete(NeedleKey, version: UInt8)
        /// Reads a page of the journal of deletes.
        case journal(firstKey: Int)
        /// Reads a page of the index of shards that are frozen for a conversion.
        case index(frozenAs: EncodingID, firstRow: UInt64)
    }

    package var volume: VolumeName
    package var query: Query

    package init(_ volume: VolumeName, _ query: Query) {
        self.volume = volume
        self.query = query
    }
}

/// A request and the server that is to answer it.
package struct UnconvertedCall: Sendable {
    package var server: PeerAddress
    package var request: UnconvertedRequest
}

/// A holder's response to a ``UnconvertedRequest``.
package struct UnconvertedReply: Sendable {
    /// The requested part of a file, which is short at the end of the file.
    package var bytes: [UInt8] = []
    package var isDeleted = false
    /// When the holder's shards were encoded, in Unix nanoseconds; 0 if that is unknown.
    package var encodedAt: UInt64 = 0

    // The remaining fields accompany a page of the index.

    /// The size of a row; 0 if the holder has no index.
    package var rowBytes = 0
    package var rowCount: UInt64 = 0
    package var shardSize: UInt64 = 0
    /// The content of the `.vif` file.
    package var settings: [UInt8] = []

    package init() {}
}
