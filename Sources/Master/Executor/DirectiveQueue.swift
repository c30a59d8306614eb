import Cluster
import Model
import ReplicaControl
import Locks

/// Batches concurrent directives into one message per server; long-running directives go alone.
///
/// Messages do not wait for earlier ones, and each result is delivered as soon as it arrives.
final class DirectiveQueue: Sendable {
    /// The batching delay for a server that already has a message in flight.
    private static let collectionTime = Duration.milliseconds(1)

    /// The key by which directives are batched, since a message has one server and one timeout.
    private struct Destination: Hashable {
        let server: ServerKey
        let timeout: Duration
    }

    private struct State {
        var pending: [Destination: [(directive: Directive, slot: ResultSlot)]] = [:]
        /// The number of batches in flight to each server.
        var sent: [ServerKey: Int] = [:]
    }

    private let state = Mutex(State())

    func perform(
        _ directive: Directive, on server: ServerKey, _ peer: any VolumeServerPeer,
        timeout: Duration, progress: @escaping @Sendable (UInt64) -> Void = { _ in }
    ) async throws(StepError) -> DirectiveReply {
        let slot = ResultSlot()
        if directive.action.isLong {
            // A long directive runs in the caller's task, so that stopping the job cancels the
            // server's work.
            await DirectiveQueue.send(
                [(directive, slot)], to: peer, timeout: timeout, progress: progress)
        } else {
            let destination = Destination(server: server, timeout: timeout)
            let (isFirst, isBusy) = state.withLock { state in
                let isFirst = state.pending[destination] == nil
                state.pending[destination, default: []].append((directive, slot))
                return (isFirst, state.sent[server] != nil)
            }
            if isFirst { Task { await flush(destination, to: peer, collects: isBusy) } }
        }
        return try await slot.result.get()
    }

    private func flush(_ destination: Destination, to peer: any VolumeServerPeer, collects: Bool)
        async
    {
        if collects { try? await Task.sleep(for: DirectiveQueue.collectionTime) }
        let pending = state.withLock { state in
            state.sent[destination.server, default: 0] += 1
            return state.pending.removeValue(forKey: destination) ?? []
        }
        await withDiscardingTaskGroup { group in
            for batch in pending.batches(of: Directive.batchLimit) {
                group.addTask {
                    await DirectiveQueue.send(Array(batch), to: peer, timeout: destination.timeout)
                }
            }
        }
        state.withLock { state in
            let left = (state.sent[destination.server] ?? 1) - 1
            state.sent[destination.server] = left > 0 ? left : nil
        }
    }

    private static func send(
        _ batch: [(directive: Directive, slot: ResultSlot)], to peer: any VolumeServerPeer,
        timeout: Duration, progress: @escaping @Sendable (UInt64) -> Void = { _ in }
    ) async {
        var failure = StepError(.unreachable, "the directive got no result")
        do throws(PeerError) {
            try await peer.direct(batch.map(\.directive), timeout: timeout, progress: progress) {
                index, result in
                batch[index].slot.fill(result)
            }
        } catch {
            failure = StepError(error)
        }
        for (_, slot) in batch { slot.fill(.failure(failure)) }
    }
}

/// A one-shot promise for a directive's result, which fails if the waiting task is cancelled.
private final class ResultSlot: Sendable {
    private struct State {
        var result: DirectiveResult?
        var waiter: CheckedContinuation<DirectiveResult, Never>?
    }

    private let state = Mutex(State())

    func fill(_ result: DirectiveResult) {
        let waiter = state.withLock { state in
            state.result = state.result ?? result
            return state.waiter.take()
        }
        waiter?.resume(returning: result)
    }

    var result: DirectiveResult {
        get async {
            await withTaskCancellationHandler {
                await withCheckedContinuation { waiter in
                    let result = state.withLock { state in
                        if state.result == nil { state.waiter = waiter }
                        return state.result
                    }
                    if let result { waiter.resume(returning: result) }
                }
            } onCancel: {
                fill(.failure(LeaderEnvironment.stopped))
            }
        }
    }
}
