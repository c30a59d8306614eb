import Cluster
import HTTPClient
import Model
import ReplicaControl

/// Sends the operations of jobs, such as creating, copying or compacting a replica, to servers.
extension LeaderEnvironment {
    private typealias Outcome = Result<CallResult, PeerError>

    /// Runs one operation on a server, and waits for its result.
    func call(
        _ call: ServerOperation, on server: ConnectedServer,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(StepError) -> CallResult {
        let link = try change { $0.topology.servers[server.key]?.link }
        guard let peer = link?.peer else { throw StepError(.unreachable, "it has disconnected") }
        @Sendable func send() async -> Outcome {
            do throws(PeerError) {
                return .success(try await peer.call(call, progress: progress))
            } catch {
                return .failure(error)
            }
        }
        let outcome: Outcome
        switch call {
        case .shards(let operation):
            do throws(StepError) {
                var result = CallResult()
                result.shards = try await peer.perform(operation, progress: progress)
                return result
            } catch {
                throw Task.isCancelled ? LeaderEnvironment.stopped : error
            }
        case .create(_, _, let timeout):
            outcome =
                await Task { await send() }.value(within: timeout)
                ?? .failure(PeerError(.unreachable, "timed out after \(timeout)"))
        case .commitCompaction(let id):
            outcome = await commitCompaction(of: id, on: server.key, send)
        // A separate task does not inherit cancellation, so a stopped job still cleans up.
        case .discardCompaction: outcome = await Task { await send() }.value
        default: outcome = await send()
        }
        return try outcome.mapError { StepError($0) }.get()
    }

    /// Commits a compaction, and updates the replica's size in the topology at once, because a
    /// SeaweedFS server reports the new size only seconds later.
    private func commitCompaction(
        of id: VolumeID, on key: ServerKey, _ send: () async -> Outcome
    ) async -> Outcome {
        let revision = try? change { $0.topology.servers[key]?.volumes[id]?.info.compactRevision }
        let outcome = await send()
        guard case .success(let result) = outcome else { return outcome }
        _ = try? change { shared in
            shared.topology.withServer(key) { server in
                server.withReplica(of: id) { replica in
                    guard replica.info.compactRevision == revision else { return }
                    replica.info.compactRevision &+= 1
                    replica.info.size = result.size
                    replica.info.deletedByteCount = 0
                }
            }
            shared.topology.refresh(id)
        }
        return outcome
    }
}
