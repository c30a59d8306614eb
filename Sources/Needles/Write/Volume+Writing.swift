internal import Bytes
public import Model
internal import Platform
internal import Synchronization

extension Volume {
    /// Queues a write.
    ///
    /// `completion` is called exactly once, on a commit thread, when the needle is as durable as
    /// the store's sync mode says (`forceSync`: on disk). It must not block.
    public func write(
        _ key: NeedleKey, cookie: UInt32, _ content: NeedleContent, forceSync: Bool = false,
        condition: NeedleCondition? = nil,
        completion: @escaping @Sendable (Result<WriteReceipt, NeedleError>) -> Void
    ) {
        let checksum = content.checksum ?? content.body.checksum
        var isUncached = false
        if case .bytes(let bytes) = content.body {
            isUncached = environment.bypass?.takes(bytes.readableBytes) ?? false
        }
        enqueue(
            .write(
                Operation.Write(
                    key: key, cookie: cookie, content: content, checksum: checksum,
                    forceSync: forceSync, isUncached: isUncached, condition: condition,
                    completion: completion)))
    }

    /// Queues a small write, so that several writes that need no sync can share a system call.
    ///
    /// See ``write(_:cookie:_:forceSync:condition:completion:)``.
    /// - Returns: whether the caller must call ``commitGathered()``.
    public func gather(
        _ key: NeedleKey, cookie: UInt32, _ content: consuming NeedleContent,
        completion: @escaping @Sendable (Result<WriteReceipt, NeedleError>) -> Void
    ) -> Bool {
        let checksum = content.checksum ?? content.body.checksum
        let operation = Operation.write(
            Operation.Write(
                key: key, cookie: cookie, content: content,
                checksum: checksum, forceSync: false,
                condition: nil, completion: completion))
        let isLight = isLight(operation)
        // No commit is scheduled here. The next commit on any thread includes this write.
        if operation.bytesInMemory <= Volume.gatheredLightBytes, isLight,
            queue.withLock({ $0.append(operation, isLight: true) })
        {
            return true
        }
        enqueue(operation, isLight: isLight)
        return false
    }

    /// Commits the writes queued by ``gather(_:cookie:_:completion:)``, unless a commit is running.
    public func commitGathered() {
        let isDue = queue.withLock { queue in
            guard !queue.isScheduled, !queue.operations.isEmpty else { return false }
            queue.isScheduled = true
            return true
        }
        if isDue { runLightCommits() }
    }

    /// Queues a delete.
    ///
    /// `completion` gets the size field S of the deleted record; see
    /// ``write(_:cookie:_:forceSync:condition:completion:)``.
    public func delete(
        _ key: NeedleKey, cookie: UInt32, condition: NeedleCondition? = nil,
        completion: @escaping @Sendable (Result<UInt32, NeedleError>) -> Void
    ) {
        enqueue(
            .delete(
                Operation.Delete(
                    key: key, cookie: cookie, condition: condition, completion: completion)))
    }

    /// Creates a spool file in this volume's directory.
    ///
    /// Blocks.
    public func makeSpool() throws(NeedleError) -> Spool {
        Spool(
            file: try disk { () throws(DiskError) in
                try environment.disk.openNameless(in: paths.directory)
            }, closers: environment.maintainers)
    }

    func enqueue(_ operation: Operation) { enqueue(operation, isLight: isLight(operation)) }

    private func enqueue(_ operation: Operation, isLight: Bool) {
        if let stall = environment.monitor?.stall, !operation.isExclusive {
            return operation.fail(.io(stall))
        }
        let (accepted, schedule, isClosed) = queue.withLock { queue in
            guard queue.append(operation, isLight: isLight) else {
                return (false, false, queue.isClosed)
            }
            defer { queue.isScheduled = true }
            return (true, !queue.isScheduled, false)
        }
        guard accepted else { return operation.fail(isClosed ? .closed(id) : .overloaded(id)) }
        guard schedule else { return }
        if isLight {
            runLightCommits()
        } else {
            environment.committers.submit { self.runCommits() }
        }
    }

    /// Fails the writes and deletes that no commit thread has taken yet.
    func failWaiting(_ error: NeedleError) {
        for operation in queue.withLock({ $0.takeChanges() }) { operation.fail(error) }
    }

    /// Returns whether an operation is a small write of a new key that needs no sync.
    ///
    /// Such a write is only a copy into the page cache, which is cheaper than waking a commit
    /// thread. Keys arrive out of order, so a new key is not always the largest.
    private func isLight(_ operation: Operation) -> Bool {
        guard environment.sync != .always, environment.writesOnCaller,
            case .write(let write) = operation, !write.forceSync,
            !write.isUncached, case .bytes(let bytes) = write.content.body,
            bytes.readableBytes <= Volume.lightBytes
        else { return false }
        let (isReady, isLargest) = state.withLock { state in
            (state.preparation == nil, write.key > state.counts.maxKey)
        }
        guard isReady, !isLargest else { return isReady }
        guard isInMemory(write.key) else { return false }
        do {
            return try locate(write.key, forWriting: true) == nil
        } catch {
            return false
        }
    }

    /// Commits on the caller's thread for a bounded time, then hands over to a commit thread.
    private func runLightCommits() {
        var bytes = 0
        for _ in 0..<Volume.lightRounds {
            let operations = queue.withLock { queue -> [Operation]? in
                guard queue.heavyCount == 0,
                    bytes < Volume.lightBytes || queue.operations.isEmpty
                else { return nil }
                bytes += queue.bytes
                let taken = queue.takeAll()
                if taken.isEmpty { queue.isScheduled = false }
                return taken
            }
            guard let operations else { break }
            guard !operations.isEmpty else { return }
            commit(operations[...])
        }
        environment.committers.submit { self.runCommits() }
    }

    /// Runs `body` on the commit thread between two batches, and waits for its result.
    ///
    /// Must not be called from a commit thread.
    func exclusively<R: Sendable>(
        _ body: @escaping @Sendable () throws(NeedleError) -> R
    ) throws(NeedleError) -> R {
        let done = Completion<Result<R, NeedleError>>()
        enqueue(
            .exclusive {
                do throws(NeedleError) {
                    done.complete(.success(try body()))
                } catch {
                    done.complete(.failure(error))
                }
            })
        return try done.wait().get()
    }

    /// Commits until the queue is empty; operations that arrive during a batch form the next one.
    private func runCommits() {
        while true {
            let operations = queue.withLock { queue in
                let taken = queue.takeAll()
                if taken.isEmpty { queue.isScheduled = false }
                return taken
            }
            guard !operations.isEmpty else { return }
            var rest = operations[...]
            while !rest.isEmpty {
                let batch = rest.prefix { !$0.isExclusive }
                if batch.isEmpty, case .exclusive(let body)? = rest.popFirst() {
                    body()
                } else {
                    commit(batch)
                    rest = rest.dropFirst(batch.count)
                }
            }
        }
    }

    private func commit(_ operations: ArraySlice<Operation>) {
        // Split the operations into batches, to bound the size of the write buffer.
        var rest = operations
        while !rest.isEmpty {
            var bytes = 0
            let part = rest.prefix { operation in
                defer { bytes += operation.bytesInMemory }
                return bytes < CommitBatch.bytes
            }
            commitOne(part)
            rest = rest.dropFirst(part.count)
        }
    }

    private func commitOne(_ operations: ArraySlice<Operation>) {
        if let error = refusal() {
            for operation in operations { refuse(operation, error) }
            return
        }
        var (bytes, hasDeletes) = (UInt64(operations.count) * Volume.recordOverhead, false)
        for operation in operations {
            guard case .write(let write) = operation else {
                hasDeletes = true
                continue
            }
            bytes += write.content.body.length
        }
        if hasDeletes { environment.space.makeRoom(for: 0) }
        do throws(NeedleError) {
            try prepareForChange()
        } catch {
            for operation in operations { operation.fail(error) }
            return
        }
        var batch = CommitBatch(volume: self, count: operations.count)
        for operation in operations { batch.stage(operation) }
        batch.finish()
        environment.space.spend(bytes)
        checkpointIfDue()
    }

    /// Returns the error that currently prevents both writes and deletes, if any.
    public func refusal() -> NeedleError? {
        if hold == .sealed { return .moving(id) }
        return state.withLock { state in
            if state.isClosed { return .closed(id) }
            if let readOnly = state.restrictions.effective, !readOnly.canDelete {
                return .readOnly(id, reason: readOnly.reason)
            }
            let outside = state.recent.count + (state.sealed?.count ?? 0)
            if outside > Volume.maximumRecentEntries { return .overloaded(id) }
            return nil
        }
    }

    private func refuse(_ operation: Operation, _ error: NeedleError) {
        // An already deleted file is reported as not found, even on a read-only volume.
        if case .delete(let delete) = operation, case .readOnly = error,
            let found = try? locate(delete.key), found.1.isDeleted
        {
            return operation.fail(.notFound(id, delete.key))
        }
        operation.fail(error)
    }
}
