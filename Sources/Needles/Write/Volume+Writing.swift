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

    /// Queues the write of a small needle for a caller that may have more at hand: those that no sync has to
    /// follow share one call of the system.
    ///
    /// See ``write(_:cookie:_:forceSync:condition:completion:)``.
    /// - Returns: whether the caller owes a ``commitGathered()``.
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
        // nothing is scheduled, so nobody waits for this caller: whoever commits next takes it along
        if operation.bytesInMemory <= Volume.gatheredLightBytes, isLight,
            queue.withLock({ $0.append(operation, isLight: true) })
        {
            return true
        }
        enqueue(operation, isLight: isLight)
        return false
    }

    /// Commits what ``gather(_:cookie:_:completion:)`` has queued, unless somebody else does.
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

    /// A spool in this volume's directory.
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

    /// Whether an operation is no more than a copy into the system's memory: a new needle that no sync
    /// has to follow.
    ///
    /// Of several connections keys come in another order than they were given out, so a new key need
    /// not be the largest.
    ///
    /// The caller's thread does that sooner than it wakes another.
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

    /// Commits on the caller's thread what is light, for a few rounds or a mebibyte; the rest is the
    /// commit threads'.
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

    /// Runs `body` on the commit thread with no write under way, and waits for it.
    ///
    /// Not from a commit thread.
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

    /// Commits batch after batch until nothing waits.
    ///
    /// What arrives during one batch is the next.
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
        // bounded batches, so that the buffer of one is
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

    /// Why nothing can be written at all, not even a delete; `nil` when something can.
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
        // a delete of nothing is answered as such even when nothing could be deleted
        if case .delete(let delete) = operation, case .readOnly = error,
            let found = try? locate(delete.key), found.1.isDeleted
        {
            return operation.fail(.notFound(id, delete.key))
        }
        operation.fail(error)
    }
}
