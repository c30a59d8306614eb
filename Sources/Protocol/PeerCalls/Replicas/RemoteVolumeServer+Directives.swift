import Model
import RPC
package import ReplicaControl
import Synchronization
import WireMessages

extension RemoteVolumeServer {
    /// The interval of the keepalive messages that a server sends while it executes directives.
    package static let directiveKeepalive = Duration.seconds(2)
    /// The interval of a call's liveness checks; the call fails if the server sent nothing between
    /// two checks.
    static let directiveSilence = Duration.seconds(15)

    /// Sends directives for the server to execute concurrently, and calls `receive` with each
    /// directive's index and result.
    ///
    /// Results are delivered as they arrive, so a stuck replica delays no other. Unless the call throws,
    /// `receive` is called exactly once per directive, and it is never called after the return. Running
    /// directives are cancelled at the timeout, or with the calling task. If there is only one
    /// directive, `progress` receives how far it is, as a part of the volume's size.
    package func direct(
        _ directives: [Directive], timeout: Duration,
        progress: @escaping @Sendable (UInt64) -> Void = { _ in },
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async throws(PeerError) {
        let request = VolumeServerPb_DirectRequest.with {
            $0.directives = directives.map(\.message)
        }
        try await watchedCall(timeout: timeout) {
            try await read(request, $0, $1, progress, receive)
        }
    }

    /// Has the server carry out a shard operation, which is cancelled with the calling task.
    ///
    /// `progress` receives the number of bytes of the base that are done.
    package func perform(
        _ operation: ShardOperation, progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(StepError) -> ShardReply {
        let result: Result<ShardReply, StepError>?
        do {
            result = try await watchedCall(timeout: Self.copyTimeout) { client, activity in
                try await client.serverStreaming(
                    VolumeServerPb_Shards.operateShards, operation.message
                ) {
                    responses -> Result<ShardReply, StepError>? in
                    for try await response in responses {
                        activity.isRecent.store(true, ordering: .relaxed)
                        if response.processedBytes > 0 { progress(response.processedBytes) }
                        if let result = response.result { return result }
                    }
                    return nil
                }
            }
        } catch {
            throw StepError(call: error)
        }
        guard let result else {
            throw StepError(.unreachable, "\(address): the shard operation ended without a result")
        }
        return try result.get()
    }

    /// Runs a call that fails when the server stops sending keepalives.
    private func watchedCall<R: Sendable>(
        timeout: Duration, _ body: @escaping @Sendable (RPCClient, Activity) async throws -> R
    ) async throws(PeerError) -> R {
        let activity = Activity()
        return try await channels.call(address, timeout: timeout) { client in
            try await withThrowingTaskGroup(of: R.self) { group in
                group.addTask { try await body(client, activity) }
                group.addTask {
                    repeat {
                        try await Task.sleep(for: Self.directiveSilence)
                    } while activity.isRecent.exchange(false, ordering: .relaxed)
                    throw PeerError(.unreachable, "\(address): the server stopped responding")
                }
                defer { group.cancelAll() }
                guard let result = try await group.next() else { throw CancellationError() }
                return result
            }
        }
    }

    private final class Activity: Sendable {
        let isRecent = Atomic(false)
    }

    private func read(
        _ request: VolumeServerPb_DirectRequest, _ client: RPCClient, _ activity: Activity,
        _ progress: (UInt64) -> Void, _ receive: (Int, DirectiveResult) -> Void
    ) async throws {
        try await client.serverStreaming(VolumeServerPb_VolumeServer.direct, request) { responses in
            var pending = Set(request.directives.indices)
            for try await response in responses {
                activity.isRecent.store(true, ordering: .relaxed)
                if response.processedBytes > 0 { progress(response.processedBytes) }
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
