import Bytes
import Model
import Platform
import Locks

/// Queues the operations of one volume, and commits them in batches on one thread at a time.
///
/// The thread that sets `isScheduled` drains the queue, or hands that duty to a commit thread.
/// Writes that need no sync may be committed *inline*, on the caller's thread. The volume owns its
/// committer and passes itself to each call, which avoids a reference cycle.
struct Committer: ~Copyable, Sendable {
    /// The largest body that is committed inline.
    ///
    /// The caller has just received the body, so it is in that core's cache and copies twice as
    /// fast.
    private static let maximumInlineBytes = 1 << 20
    /// The largest inline write that waits to be batched; larger ones would leave the CPU cache.
    private static let maximumGatheredBytes = 32 << 10
    /// The maximum number of times that a caller's thread drains the queue before a commit thread
    /// takes over.
    private static let maximumInlineRounds = 16
    /// A large body counts toward the size of its batch only with one part in so many.
    private static let largeBodyDiscount = 8

    private let queue = Mutex(OperationQueue())
    /// The memory that one ``CommitBatch`` leaves for the next to reuse.
    let spare = Mutex<CommitBatch.Spare?>(nil)

    /// Whether the volume is closing; long-running maintenance polls this to stop early.
    var isClosed: Bool { queue.withLock { $0.isClosed } }

    var queuedCount: Int { queue.withLock { $0.operations.count } }

    /// Refuses further writes and deletes.
    ///
    /// Queued operations still run, and ``Volume/exclusively(_:)`` still works.
    func close() { queue.withLock { $0.isClosed = true } }

    /// Queues a write, and defers its commit if it is small, so that several can share a batch.
    ///
    /// - Returns: Whether the caller must call ``commitGathered(for:)``.
    func gather(_ operation: Operation, for volume: Volume) -> Bool {
        let isInline = canCommitInline(operation, for: volume)
        // No commit is scheduled here. The next commit on any thread includes this write.
        if operation.bytesInMemory <= Self.maximumGatheredBytes, isInline,
            queue.withLock({ $0.append(operation, isInline: true) })
        {
            return true
        }
        enqueue(operation, isInline: isInline, for: volume)
        return false
    }

    /// Commits the writes that ``gather(_:for:)`` deferred, unless another thread is draining the
    /// queue.
    func commitGathered(for volume: Volume) {
        let isDue = queue.withLock { queue in
            guard !queue.isScheduled, !queue.operations.isEmpty else { return false }
            queue.isScheduled = true
            return true
        }
        if isDue { drainInline(for: volume) }
    }

    /// Queues an operation and starts a commit, or fails the operation if it is refused.
    func enqueue(_ operation: Operation, for volume: Volume) {
        enqueue(operation, isInline: canCommitInline(operation, for: volume), for: volume)
    }

    private func enqueue(_ operation: Operation, isInline: Bool, for volume: Volume) {
        if let stall = volume.environment.monitor?.stall, !operation.isExclusive {
            return operation.fail(.io(stall))
        }
        let (accepted, schedule, isClosed) = queue.withLock { queue in
            guard queue.append(operation, isInline: isInline) else {
                return (false, false, queue.isClosed)
            }
            defer { queue.isScheduled = true }
            return (true, !queue.isScheduled, false)
        }
        guard accepted else {
            return operation.fail(isClosed ? .closed(volume.id) : .overloaded(volume.id))
        }
        guard schedule else { return }
        if isInline {
            drainInline(for: volume)
        } else {
            volume.environment.committers.submit { volume.committer.drain(for: volume) }
        }
    }

    /// Queues changes that form a batch of their own, or fails them if the volume is closing.
    func enqueue(_ group: ChangeGroup, for volume: Volume) {
        let work = Operation.exclusive {
            let operations = group.makeOperations(bypass: volume.environment.bypass)
            volume.committer.commitBatch(operations[...], of: group, for: volume)
        }
        let schedule = queue.withLock { queue -> Bool? in
            guard !queue.isClosed, queue.append(work, isInline: false) else { return nil }
            defer { queue.isScheduled = true }
            return !queue.isScheduled
        }
        guard let schedule else { return group.completion(.failure(.closed(volume.id))) }
        if schedule { volume.environment.committers.submit { volume.committer.drain(for: volume) } }
    }

    /// Fails the writes and deletes that no commit thread has taken yet.
    func failWaiting(_ error: NeedleError) {
        for operation in queue.withLock({ $0.takeChanges() }) { operation.fail(error) }
    }

    /// Returns whether an operation can be committed on the caller's thread.
    ///
    /// It must be a small write of a new key that needs no sync. That only copies bytes into the
    /// page cache, and is cheaper than waking a commit thread.
    ///
    /// A key above the volume's largest key is new. Keys arrive out of order, so a smaller key is
    /// looked up, if the lookup needs no disk read.
    private func canCommitInline(_ operation: Operation, for volume: Volume) -> Bool {
        guard volume.environment.sync != .always, volume.environment.writesOnCaller,
            case .write(let write) = operation, !write.forceSync,
            !write.isUncached, case .bytes(let bytes) = write.content.body,
            bytes.readableBytes <= Self.maximumInlineBytes
        else { return false }
        let (isReady, isLargest) = volume.state.withLock { state in
            (state.preparation == nil, write.key > state.counts.maxKey)
        }
        // A volume with a pending preparation needs a commit thread. Otherwise a key above the
        // largest one is new, and needs no lookup.
        guard isReady, !isLargest else { return isReady }
        guard volume.isInMemory(write.key) else { return false }
        do {
            return try volume.locate(write.key, forWriting: true) == nil
        } catch {
            return false
        }
    }

    /// Commits on the caller's thread for a few rounds, then hands over to a commit thread.
    private func drainInline(for volume: Volume) {
        var bytes = 0
        var operations: [Operation] = []
        for _ in 0..<Self.maximumInlineRounds {
            let isInline = queue.withLock { queue in
                guard queue.blockingCount == 0,
                    bytes < Self.maximumInlineBytes || queue.operations.isEmpty
                else { return false }
                bytes += queue.bytes
                queue.takeAll(into: &operations)
                if operations.isEmpty { queue.isScheduled = false }
                return true
            }
            guard isInline else { break }
            guard !operations.isEmpty else { return }
            run(&operations, for: volume)
        }
        volume.environment.committers.submit { volume.committer.drain(for: volume) }
    }

    /// Commits until the queue is empty; operations that arrive during a batch form the next one.
    ///
    /// If other volumes wait for a thread, this one queues behind them after each round.
    private func drain(for volume: Volume) {
        var operations: [Operation] = []
        var hasHadTurn = false
        while true {
            let yields = queue.withLock { queue in
                if hasHadTurn, !queue.operations.isEmpty, volume.environment.committers.isContended
                {
                    return true
                }
                queue.takeRound(into: &operations)
                if operations.isEmpty { queue.isScheduled = false }
                return false
            }
            if yields {
                return volume.environment.committers.submit { volume.committer.drain(for: volume) }
            }
            guard !operations.isEmpty else { return }
            hasHadTurn = true
            run(&operations, for: volume)
        }
    }

    /// Runs the operations in order, and empties the array.
    ///
    /// A batch ends before exclusive work or a long copy, or at the size that bounds its write buffer.
    /// Large bodies are not copied into that buffer, so more of them share a sync.
    private func run(_ operations: inout [Operation], for volume: Volume) {
        var next = 0
        while next < operations.count {
            if case .exclusive(let body) = operations[next] {
                body()
                next += 1
                continue
            }
            let first = next
            var bytes = 0
            while next < operations.count, bytes < CommitBatch.bytes, !operations[next].isExclusive
            {
                if next > first, operations[next].isLong { break }
                let size = operations[next].bytesInMemory
                bytes += size < Volume.largeBodyBytes ? size : size / Self.largeBodyDiscount
                next += 1
            }
            commitBatch(operations[first..<next], for: volume)
        }
        operations.removeAll(
            keepingCapacity: operations.capacity <= OperationQueue.maximumSpareCount)
    }

    private func commitBatch(
        _ operations: ArraySlice<Operation>, of group: ChangeGroup? = nil, for volume: Volume
    ) {
        if let error = volume.refusal() {
            for operation in operations { refuse(operation, error, for: volume) }
            return
        }
        var bytes = UInt64(operations.count) * Volume.recordOverhead
        var hasDeletes = false
        for operation in operations {
            if let length = operation.dataLength { bytes += length } else { hasDeletes = true }
        }
        do throws(NeedleError) {
            try commit(about: bytes, hasDeletes: hasDeletes, for: volume) { batch in
                if let group { return group.stage(operations, in: &batch) }
                for operation in operations { batch.stage(operation) }
            }
        } catch {
            for operation in operations { operation.fail(error) }
        }
    }

    /// Commits the batch that `stage` fills, and returns its failure; runs on the commit thread.
    ///
    /// Throws without calling `stage` if the volume cannot be prepared.
    @discardableResult @inline(__always)
    func commit(
        about bytes: UInt64, hasDeletes: Bool, for volume: Volume,
        _ stage: (inout CommitBatch) -> Void
    ) throws(NeedleError) -> NeedleError? {
        if hasDeletes { volume.environment.space.makeRoom(for: 0) }
        try volume.prepareForChange()
        var batch = CommitBatch(volume: volume)
        stage(&batch)
        batch.finish()
        volume.environment.space.spend(bytes)
        volume.checkpointIfDue()
        return batch.failure
    }

    private func refuse(_ operation: Operation, _ error: NeedleError, for volume: Volume) {
        // An already deleted file is reported as not found, even on a read-only volume.
        if case .delete(let delete) = operation, case .readOnly = error,
            let found = try? volume.locate(delete.key), found.1.isDeleted
        {
            return operation.fail(.notFound(volume.id, delete.key))
        }
        operation.fail(error)
    }
}
