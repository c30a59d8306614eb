import Allocation
import ReplicaControl
import Locks

/// Group commit for the catalog: changes that arrive while a Raft entry is in flight are batched
/// into the next one.
///
/// Each job waits for its change, so the scheduler's job limits bound the queue.
final class CommitQueue: Sendable {
    typealias Proposal = @Sendable ([CatalogChange]) async -> Result<[CatalogOutcome], StepError>

    typealias Outcomes = [Result<CatalogOutcome, StepError>]

    private struct Pending {
        let changes: [CatalogChange]
        let waiter: CheckedContinuation<Outcomes, Never>
    }

    private let state = Mutex((pending: [Pending](), isWriting: false))

    /// Commits changes; waits even if the task is cancelled, so that no commit outlives its job.
    func commit(_ changes: [CatalogChange], through propose: @escaping Proposal) async -> Outcomes {
        guard !changes.isEmpty else { return [] }
        return await withCheckedContinuation { waiter in
            let isWriting = state.withLock { state in
                state.pending.append(Pending(changes: changes, waiter: waiter))
                defer { state.isWriting = true }
                return state.isWriting
            }
            if !isWriting { Task { await write(through: propose) } }
        }
    }

    private func write(through propose: Proposal) async {
        while true {
            var pending = state.withLock { state in
                defer { state.pending = [] }
                state.isWriting = !state.pending.isEmpty
                return state.pending[...]
            }
            if pending.isEmpty { return }
            var outcomes = Outcomes()[...]
            for batch in CatalogChange.batches(pending.flatMap(\.changes)) {
                let result = await propose(batch)
                outcomes += batch.indices.map { index in result.map { $0[index] } }
                while let count = pending.first?.changes.count, count <= outcomes.count {
                    pending.removeFirst().waiter.resume(returning: Array(outcomes.prefix(count)))
                    outcomes.removeFirst(count)
                }
            }
        }
    }
}
