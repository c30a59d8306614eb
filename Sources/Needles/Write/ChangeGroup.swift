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

    /// What one operation stands for.
    enum Step: Sendable {
        case change(Change)
        case puts(SmallPuts)
    }

    private struct Progress {
        var unanswered: Int
        /// The last error, so that a failed write or sync outranks an earlier refusal.
        var error: NeedleError?
    }

    private let steps: [Step]
    private let progress: Mutex<Progress>
    let completion: @Sendable (Result<Void, NeedleError>) -> Void

    /// Creates a group of at least one step.
    init(_ steps: [Step], completion: @escaping @Sendable (Result<Void, NeedleError>) -> Void) {
        self.steps = steps
        self.completion = completion
        progress = Mutex(Progress(unanswered: steps.count))
    }

    /// Returns an operation for each step, each of which must be completed once.
    ///
    /// That of several puts gives the committer their size and takes its refusal, but is not stored.
    func makeOperations(bypass: CacheBypass?) -> [Operation] {
        let written: @Sendable (Result<WriteReceipt, NeedleError>) -> Void = { self.note($0) }
        let deleted: @Sendable (Result<UInt32, NeedleError>) -> Void = { self.note($0) }
        return steps.map { step in
            switch step {
            case .puts(let run):
                return .write(
                    Operation.Write(
                        key: 0, cookie: 0, content: NeedleContent(body: .bytes(run.values)),
                        checksum: 0, forceSync: false, condition: nil, completion: written))
            case .change(let change):
                guard let content = change.content else {
                    return .delete(
                        Operation.Delete(
                            key: change.key, cookie: change.cookie, condition: nil,
                            completion: deleted))
                }
                return .write(
                    Operation.Write(
                        key: change.key, cookie: change.cookie, content: content,
                        checksum: content.checksum ?? content.body.checksum, forceSync: false,
                        isUncached: bypass?.shouldBypass(Int(content.body.length)) ?? false,
                        condition: nil, completion: written))
            }
        }
    }

    /// Stages the operations of ``makeOperations(bypass:)`` up to the first change that is refused.
    ///
    /// A full disk refuses only writes, and must not let a later delete remove the only copy.
    func stage(_ operations: ArraySlice<Operation>, in batch: inout CommitBatch) {
        let pieceBytes = batch.volume.environment.pieceBytes
        for (step, operation) in zip(steps, operations) {
            if let error = progress.withLock({ $0.error }) {
                operation.fail(error)
            } else if case .puts(let run) = step, case .write(let whole) = operation {
                stage(run, completion: whole.completion, in: &batch)
                batch.completeLater(whole)
            } else {
                batch.stage(operation)
                batch.writeEarly(from: pieceBytes)
            }
        }
    }

    private func stage(
        _ run: SmallPuts,
        completion: @escaping @Sendable (Result<WriteReceipt, NeedleError>) -> Void,
        in batch: inout CommitBatch
    ) {
        let pieceBytes = batch.volume.environment.pieceBytes
        // The committer charges the space of one record for the whole run.
        batch.volume.environment.space.spend(UInt64(run.puts.count - 1) * Volume.recordOverhead)
        batch.buffer.reserveCapacity(minimumWritableBytes: min(run.storedBytes, pieceBytes))
        var content = NeedleContent(body: .bytes(ByteBuffer()))
        for put in run.puts {
            content.body = .bytes(run.value(of: put))
            if !batch.stageIfNew(put, content) {
                progress.withLock { $0.unanswered += 1 }
                batch.stage(
                    .write(
                        Operation.Write(
                            key: put.key, cookie: put.cookie, content: content,
                            checksum: put.checksum, forceSync: false, condition: nil,
                            completion: completion)))
                if progress.withLock({ $0.error != nil }) { return }
            }
            batch.writeEarly(from: pieceBytes)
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
