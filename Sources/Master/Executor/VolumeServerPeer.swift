package import Cluster
package import ClusterClient
package import Model
package import ReplicaControl

/// The calls that the leader makes to one volume server.
///
/// `RemoteVolumeServer` makes them over gRPC; tests substitute a server in memory.
package protocol VolumeServerPeer: Sendable {
    /// Performs one operation for the leader.
    ///
    /// During a copy or a compaction, `progress` receives the number of bytes that are done.
    func call(
        _ call: ServerOperation, progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(PeerError) -> CallResult

    /// Performs an operation on shards, whose errors are more specific than those of `call`.
    func perform(_ operation: ShardOperation, progress: @escaping @Sendable (UInt64) -> Void)
        async throws(StepError) -> ShardReply

    /// Executes directives concurrently, and passes each result with its directive's index to `receive`.
    func direct(
        _ directives: [Directive], timeout: Duration,
        progress: @escaping @Sendable (UInt64) -> Void,
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async throws(PeerError)

    /// Deletes every volume of a collection.
    func deleteCollection(_ name: String) async throws(PeerError)

    /// Returns the server's software version, or `nil` if the call fails.
    func version(timeout: Duration) async -> String?

    /// Returns whether the server answers a call that touches no disk, and can call `master`.
    func exchangesPings(with master: PeerAddress, within timeout: Duration) async -> Bool

    /// Has the server read a file of its own replica and verify the checksum.
    func stat(_ key: NeedleKey, in volume: VolumeName) async -> FileStatus
}
