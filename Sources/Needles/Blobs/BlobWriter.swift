import Bytes
import Locks
import Model
import Platform

/// Commits the batches of a ``BlobStore``: each is checked whole, and all that wait share one sync.
final class BlobWriter: Sendable {
    /// Gets the number of live values that a batch has removed.
    typealias Completion = @Sendable (Result<Int, BlobError>) -> Void
    private typealias Request = (batch: BlobStore.Batch, completion: Completion)

    /// A key's earlier row, and its record unless a compaction has dropped that as expired.
    private typealias Replaced = (row: BlobRow, entry: IndexEntry?)

    private struct Queue {
        var requests: [Request] = []
        var isScheduled = false
        /// The number of requests for which the commit thread is waiting, or 0.
        var awaited = 0
        var isClosed = false
    }

    /// The changes of the batches that one commit has staged so far.
    private struct Round {
        var rows: [OrderedIndex.Row] = []
        /// The new row of each changed key; the inner `nil` stands for a removal.
        var changed: [[UInt8]: BlobRow?] = [:]
        var results: [Result<Int, BlobError>] = []
    }

    /// The bytes of values after which a commit takes no further batch.
    private static let roundBytes = 32 << 20
    private static let longestGathering = Duration.microseconds(500)

    private let volume: Volume
    private let keys: KeyIndex
    private let queue = Mutex(Queue())
    private let gathered = Platform.Semaphore()
    /// Whether the data file ends with a commit of this process, and not with a seal.
    private let needsSeal = Atomic(false)

    init(_ volume: Volume, _ keys: KeyIndex) {
        self.volume = volume
        self.keys = keys
    }

    /// Queues a batch; the caller limits how many wait.
    func submit(_ batch: BlobStore.Batch, completion: @escaping Completion) {
        let accepted = queue.withLock { queue -> (isFirst: Bool, isAwaited: Bool)? in
            guard !queue.isClosed else { return nil }
            queue.requests.append((batch, completion))
            return (
                !exchange(&queue.isScheduled, with: true), queue.requests.count == queue.awaited
            )
        }
        guard let accepted else { return completion(.failure(.closed)) }
        if accepted.isAwaited { gathered.signal() }
        if accepted.isFirst { volume.enqueue(.exclusive { self.commitWaiting() }) }
    }

    private func commitWaiting() {
        let requests = queue.withLock { queue in
            var bytes = 0
            return Array(
                queue.requests.prefix {
                    exchange(&bytes, with: bytes + $0.batch.queuedBytes) < Self.roundBytes
                })
        }
        let began = ContinuousClock.now
        let results = commit(requests.map(\.batch))
        // Callers that write in a loop would otherwise form two groups, which take turns with the sync.
        let awaitsCallers = queue.withLock { queue in
            let isShared = queue.requests.count > 1 && results.count == requests.count
            queue.awaited =
                isShared && volume.environment.sync == .always ? queue.requests.count : 0
            queue.requests.removeFirst(results.count)
            return queue.awaited > 0
        }
        for (request, result) in zip(requests, results) { request.completion(result) }
        if awaitsCallers { _ = gathered.wait(min((.now - began) / 2, Self.longestGathering)) }
        let hasMore = queue.withLock { queue in
            queue.awaited = 0
            queue.isScheduled = !queue.requests.isEmpty
            return queue.isScheduled
        }
        if hasMore { volume.enqueue(.exclusive { self.commitWaiting() }) }
    }

    /// Commits batches from the first on, and returns the results of at least that one.
    private func commit(_ batches: [BlobStore.Batch]) -> [Result<Int, BlobError>] {
        var round = Round()
        do throws(NeedleError) {
            try keys.makeRoom()
            try commit(
                about: batches.reduce(0) {
                    $0 + UInt64($1.byteCount) + UInt64($1.count) * Volume.recordOverhead
                },
                hasDeletes: batches.contains(where: \.hasRemovals)
            ) { commit throws(NeedleError) in
                for batch in batches {
                    // A value cannot be compared before it is written.
                    guard
                        !batch.conditions.contains(where: {
                            $0.condition.bytes != nil && round.changed[$0.key] != nil
                        })
                    else { break }
                    round.results.append(try stage(batch, in: &commit, &round))
                }
                return round.rows.isEmpty ? nil : mark
            }
        } catch {
            // A refusal may rest on a change that has now failed.
            return batches.map { _ in .failure(BlobError(error, of: volume)) }
        }
        if !round.rows.isEmpty { keys.publish(round.rows) }
        return round.results
    }

    private var mark: CommitMark { volume.state.withLock { $0.isDirty } ? .plain : .afterSync }

    /// Commits what `stage` adds, and ends it with the mark that `stage` returns, if any.
    private func commit(
        about bytes: UInt64 = 0, hasDeletes: Bool = false,
        _ stage: (inout CommitBatch) throws(NeedleError) -> CommitMark?
    ) throws(NeedleError) {
        if case .overloaded? = volume.refusal() { try volume.checkpoint() }
        if let refusal = volume.refusal() { throw refusal }
        let failure = try volume.committer.commit(about: bytes, hasDeletes: hasDeletes, for: volume)
        { commit in
            do throws(NeedleError) {
                guard let mark = try stage(&commit) else { return }
                try commit.append(markWith: mark.cookie(at: commit.position), at: 0)
                needsSeal.store(mark != .seal, ordering: .relaxed)
            } catch {
                commit.abandon(error)
            }
        }
        if let failure { throw failure }
    }

    /// Stages a batch or refuses it; throws if only a part of it could be staged.
    private func stage(_ batch: BlobStore.Batch, in commit: inout CommitBatch, _ round: inout Round)
        throws(NeedleError) -> Result<Int, BlobError>
    {
        let replaced: [Replaced?]
        do throws(NeedleError) {
            if let readOnly = commit.readOnly, batch.hasPuts {
                throw .readOnly(volume.id, reason: readOnly.reason)
            }
            let unmet = try keys.repairing(isCommitting: true) { view throws(NeedleError) in
                try unmetCondition(of: batch, view, round)
            }
            if let unmet { return .failure(.conditionFailed(key: unmet)) }
            replaced = try keys.repairing(isCommitting: true) {
                [staged = commit.staged] view throws(NeedleError) in
                try batch.changes.map { change throws(NeedleError) -> Replaced? in
                    // A put needs no certainty about the key's past.
                    guard
                        let row = try row(
                            change.key, view, round, acceptsDoubt: change.content != nil)
                    else { return nil }
                    if let new = staged[row.id] { return (row, new.entry) }
                    return (row, try volume.locateRepairing(row.id)?.1)
                }
            }
        } catch {
            return .failure(BlobError(error, of: volume))
        }
        var removed = 0
        for (change, old) in zip(batch.changes, replaced) {
            let cookie = BlobRecord.cookie(of: change.key)
            // The removal comes first, so that the last record of a key decides.
            if let old, let entry = old.entry, !entry.isDeleted {
                try commit.appendDelete(old.row.id, cookie: cookie, of: entry)
            }
            if let content = change.content {
                let (row, entry) = try append(content, cookie: cookie, to: &commit)
                round.rows.append(row.row(named: change.key, entry))
                round.changed[change.key] = row
            } else if let old {
                if !volume.hasExpired(old.row.lifetime) { removed += 1 }
                round.rows.append(OrderedIndex.Row(name: change.key))
                round.changed[change.key] = .some(nil)
            }
        }
        return .success(removed)
    }

    private func append(_ content: NeedleContent, cookie: UInt32, to commit: inout CommitBatch)
        throws(NeedleError) -> (BlobRow, IndexEntry)
    {
        let id = commit.counts.maxKey &+ 1
        guard id != 0, id != HistoryMark.key else {
            throw .volumeFull(volume.id, size: commit.position)
        }
        var isUncached = false
        if case .bytes(let bytes) = content.body {
            isUncached = volume.environment.bypass?.shouldBypass(bytes.readableBytes) ?? false
        }
        let write = Operation.Write(
            key: id, cookie: cookie, content: content, checksum: content.checksum ?? 0,
            forceSync: false, isUncached: isUncached, condition: nil
        ) { _ in }
        let recordSize = try commit.append(write, replacing: nil)
        assert(Record.padding(size: recordSize, version: 3) >= 4, "a key has a whole metadata CRC")
        guard let entry = commit.staged[id]?.entry else { preconditionFailure("the put is staged") }
        let size = BlobRecord.size(
            ofData: content.body.length, pairs: content.verbatim?.fields.pairs)
        defer { commit.writeEarly(from: volume.environment.pieceBytes) }
        return (BlobRow(id: id, size: size, lifetime: commit.lastLifetime), entry)
    }

    private func row(
        _ key: [UInt8], _ view: KeyIndex.View, _ round: Round, acceptsDoubt: Bool = false
    )
        throws(NeedleError) -> BlobRow?
    {
        if let changed = round.changed[key] { return changed }
        return try acceptsDoubt ? keys.lastKnownRow(key, in: view) : keys.row(key, in: view)
    }

    /// Returns the first key that does not meet its condition.
    private func unmetCondition(of batch: BlobStore.Batch, _ view: KeyIndex.View, _ round: Round)
        throws(NeedleError) -> [UInt8]?
    {
        for (key, condition) in batch.conditions {
            let row = try row(key, view, round).flatMap {
                volume.hasExpired($0.lifetime) ? nil : $0
            }
            guard (row != nil) == condition.needsValue else { return key }
            guard let row, let expected = condition.bytes else { continue }
            guard row.size == expected.count, try row.value(of: key, in: volume) == expected else {
                return key
            }
        }
        return nil
    }

    /// Removes the live records that no row names, such as those with a lost key; blocks.
    func removeUnnamedRecords() throws(NeedleError) {
        try volume.exclusively { [self] () throws(NeedleError) in
            var named: [NeedleKey] = []
            try keys.scan(keys.view(), from: nil, isReversed: false) { _, row in
                named.append(row.id)
                return true
            }
            named.sort()
            var next: NeedleKey? = 0
            while let first = next {
                let entries = try volume.page(
                    first...NeedleKey.max, limit: 1 << 14, withSummaries: false
                ).entries
                next = entries.nextKey(afterPageOf: 1 << 14)
                let unnamed = entries.filter { file in
                    !file.entry.isDeleted
                        && named[named.partitionPoint { $0 >= file.key }...].first != file.key
                }
                try commit(hasDeletes: true) { commit throws(NeedleError) in
                    for (id, entry) in unnamed { try commit.appendDelete(id, cookie: 0, of: entry) }
                    return unnamed.isEmpty ? nil : mark
                }
            }
            keys.publish([])
        }
    }

    /// Refuses further batches, commits the waiting ones, and seals the data file; blocks.
    func close() {
        queue.withLock { $0.isClosed = true }
        repeat { try? volume.settle() } while queue.withLock({ $0.isScheduled })
        guard needsSeal.load(ordering: .relaxed) else { return }
        // Without a seal, only the store's other files tell that the last commit was synced.
        try? volume.exclusively { [self] () throws(NeedleError) in
            try volume.syncIfDirty()
            try commit { _ in .seal }
            keys.publish([])
        }
    }
}

extension BlobRow {
    /// Reads the value, or returns `nil` if it has been removed or has expired; blocks.
    func value(of key: [UInt8], in volume: Volume) throws(NeedleError) -> [UInt8]? {
        try ValueLoader(volume: volume, decompressing: false)
            .blockingBytes(id, cookie: BlobRecord.cookie(of: key)).map { size == 0 ? [] : $0 }
    }
}
