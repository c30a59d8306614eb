import Bytes
import Locks
import Model

/// Changes that form one ``CommitBatch`` whatever their size, and have one completion.
final class ChangeGroup: Sendable {
    struct Change: Sendable {
        let key: NeedleKey
        let cookie: UInt32
        /// The content with its checksum, or `nil` for a delete.
        let content: NeedleContent?
    }

    private struct Progress {
        var unanswered: Int
        /// The last error, so that a failed write or sync outranks an earlier refusal.
        var error: NeedleError?
    }

    private let changes: [Change]
    private let progress: Mutex<Progress>
    let completion: @Sendable (Result<Void, NeedleError>) -> Void

    /// Creates a group of at least one change.
    init(_ changes: [Change], completion: @escaping @Sendable (Result<Void, NeedleError>) -> Void) {
        self.changes = changes
        self.completion = completion
        progress = Mutex(Progress(unanswered: changes.count))
    }

    /// Returns the operations, each of which must be completed once.
    func makeOperations(bypass: CacheBypass?) -> [Operation] {
        let written: @Sendable (Result<WriteReceipt, NeedleError>) -> Void = { self.note($0) }
        let deleted: @Sendable (Result<UInt32, NeedleError>) -> Void = { self.note($0) }
        return changes.map { change in
            guard let content = change.content else {
                return .delete(
                    Operation.Delete(
                        key: change.key, cookie: change.cookie, condition: nil, completion: deleted)
                )
            }
            return .write(
                Operation.Write(
                    key: change.key, cookie: change.cookie, content: content,
                    checksum: content.checksum ?? content.body.checksum, forceSync: false,
                    isUncached: bypass?.shouldBypass(Int(content.body.length)) ?? false,
                    condition: nil, completion: written))
        }
    }

    /// Stages the operations up to the first that is refused.
    ///
    /// A full disk refuses only writes, and must not let a later delete remove the only copy.
    func stage(_ operations: ArraySlice<Operation>, in batch: inout CommitBatch) {
        let pieceBytes = batch.volume.environment.pieceBytes
        for operation in operations {
            if let error = progress.withLock({ $0.error }) {
                operation.fail(error)
            } else {
                batch.stage(operation)
                batch.writeEarly(from: pieceBytes)
            }
        }
    }

    private func note<Value>(_ result: Result<Value, NeedleError>) {
        let now = progress.withLock { progress in
            progress.unanswered -= 1
            switch result {
            case .success, .failure(.notFound): break
            case .failure(let error): progress.error = error
            }
            return progress
        }
        if now.unanswered == 0 { completion(now.error.map { .failure($0) } ?? .success(())) }
    }
}
