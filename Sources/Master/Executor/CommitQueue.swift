import Allocation
import ReplicaControl
import Synchronization

/// Group commit for the catalog: changes that arrive while a Raft entry is in flight are batched
/// into the next one.
///
/// Each job waits for its change, so the scheduler's job limits bound the queue.
final class CommitQueue: Sendable {
    typealias Proposal = @Sendable ([CatalogChange]) async -> Result<[CatalogOutcome], StepError>

    private struct Pending {
        let change: CatalogChange
        let waiter: CheckedContinuation<Result<CatalogOutcome, StepError>, Never>
    }

    private let state = Mutex((pending: [Pending](), isWriting: false))

    /// Commits a change; waits even if the task is cancelled, so that no commit outlives its job.
    func commit(
        _ change: CatalogChange, through propose: @escaping Proposal
    ) async throws(StepError) -> CatalogOutcome {
        try await withCheckedContinuation { waiter in
            let isWriting = state.withLock { state in
                state.pending.append(Pending(change: change, waiter: waiter))
                defer { state.isWriting = true }
                return state.isWriting
            }
            if !isWriting { Task { await write(through: propose) } }
        }.get()
    }

    private func write(through propose: Proposal) async {
        while true {
            var pending = state.withLock { state in
                defer { state.pending = [] }
                state.isWriting = !state.pending.isEmpty
                return state.pending[...]
            }
            if pending.isEmpty { return }
            for batch in CatalogChange.batches(pending.map(\.change)) {
                let result = await propose(batch)
                for index in batch.indices {
                    pending.removeFirst().waiter.resume(returning: result.map { $0[index] })
                }
            }
        }
    }
}
