package import Cluster
package import ClusterClient
import Master
package import Model
package import ReplicaControl

/// The peer of a simulated volume server, which its simulation reaches by other means.
package struct NoPeer: VolumeServerPeer {
    private static let refusal = PeerError(.unreachable, "a simulated server takes no calls")

    package init() {}

    package func call(
        _: ServerOperation, progress: @escaping @Sendable (UInt64) -> Void
    )
        async throws(PeerError) -> CallResult
    { throw Self.refusal }

    package func perform(_: ShardOperation, progress: @escaping @Sendable (UInt64) -> Void)
        async throws(StepError) -> ShardReply
    { throw StepError(.unreachable, "\(Self.refusal)") }

    package func direct(
        _: [Directive], timeout: Duration, progress: @escaping @Sendable (UInt64) -> Void,
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async throws(PeerError) { throw Self.refusal }

    package func deleteCollection(_: String) async throws(PeerError) { throw Self.refusal }
    package func version(timeout: Duration) async -> String? { nil }
    package func exchangesPings(with: PeerAddress, within: Duration) async -> Bool { true }
    package func stat(_: NeedleKey, in: VolumeName) async -> FileStatus {
        preconditionFailure("\(Self.refusal)")
    }
}
