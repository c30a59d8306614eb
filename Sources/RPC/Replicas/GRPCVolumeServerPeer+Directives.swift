internal import Model
package import ReplicaControl
internal import Synchronization
package import Wire
internal import WireMessages

extension GRPCVolumeServerPeer: DirectivePeer {
    /// How often a server that works on directives sends a message.
    package static let directiveKeepalive = Duration.seconds(2)
    /// A server that sent none for so long, or up to twice as long, is given up.
    static let directiveSilence = Duration.seconds(15)

    package func direct(
        _ directives: [Directive], timeout: Duration,
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async throws(PeerError) {
        let request = VolumeServerPb_DirectRequest.with {
            $0.directives = directives.map(\.message)
        }
        let activity = Activity()
        try await channels.call(address, timeout: timeout) { client in
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await read(request, client, activity, receive) }
                group.addTask {
                    repeat {
                        try await Task.sleep(for: GRPCVolumeServerPeer.directiveSilence)
                    } while activity.isRecent.exchange(false, ordering: .relaxed)
                    throw PeerError(.unreachable, "\(address): the server stopped responding")
                }
                defer { group.cancelAll() }
                try await group.next()
            }
        }
    }

    private final class Activity: Sendable {
        let isRecent = Atomic(false)
    }

    private func read(
        _ request: VolumeServerPb_DirectRequest, _ client: RPCClient, _ activity: Activity,
        _ receive: (Int, DirectiveResult) -> Void
    ) async throws {
        try await client.serverStreaming(VolumeServerPb_VolumeServer.direct, request) { responses in
            var pending = Set(request.directives.indices)
            for try await response in responses {
                activity.isRecent.store(true, ordering: .relaxed)
                for result in response.results where pending.remove(Int(result.index)) != nil {
                    receive(Int(result.index), result.result)
                }
            }
            guard pending.isEmpty else {
                throw PeerError(
                    .unreachable, "\(address): \(pending.count) directives got no result")
            }
        }
    }
}
