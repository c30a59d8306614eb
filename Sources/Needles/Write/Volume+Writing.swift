import Bytes
public import Model
import Platform
import Locks

extension Volume {
    /// Queues a write.
    ///
    /// If `condition` is given, the write fails unless it returns true for the key's current
    /// needle. `forceSync` syncs the write regardless of the sync mode.
    ///
    /// `completion` is called exactly once and must not block. It runs on a commit thread, or on
    /// any thread that writes to this volume. On success, the needle is as durable as the sync mode
    /// or `forceSync` requires.
    public func write(
        _ key: NeedleKey, cookie: UInt32, _ content: NeedleContent, forceSync: Bool = false,
        condition: NeedleCondition? = nil,
        completion: @escaping @Sendable (Result<WriteReceipt, NeedleError>) -> Void
    ) {
        let checksum = content.checksum ?? content.body.checksum
        var isUncached = false
        if case .bytes(let bytes) = content.body {
            isUncached = environment.bypass?.shouldBypass(bytes.readableBytes) ?? false
        }
        enqueue(
            .write(
                Operation.Write(
                    key: key, cookie: cookie, content: content, checksum: checksum,
                    forceSync: forceSync, isUncached: isUncached, condition: condition,
                    completion: completion)))
    }

    /// Queues a synced write that replaces a damaged file, or else has to meet `condition`.
    package func write(
        _ key: NeedleKey, cookie: UInt32, _ content: NeedleContent,
        overDamageOr condition: NeedleCondition?,
        completion: @escaping @Sendable (Result<WriteReceipt, NeedleError>) -> Void
    ) {
        let write = Operation.Write(
            key: key, cookie: cookie, content: content,
            checksum: content.checksum ?? content.body.checksum, forceSync: true,
            condition: condition, replacesDamage: true, completion: completion)
        enqueue(.write(write))
    }

    /// Queues a write, and defers its commit if it is small and needs no sync.
    ///
    /// Deferred writes share one system call. The parameters are those of
    /// ``write(_:cookie:_:forceSync:condition:completion:)``.
    ///
    /// - Returns: Whether the commit was deferred, so that the caller must call
    ///   ``commitGathered()``.
    package func gather(
        _ key: NeedleKey, cookie: UInt32, _ content: consuming NeedleContent,
        completion: @escaping @Sendable (Result<WriteReceipt, NeedleError>) -> Void
    ) -> Bool {
        let checksum = content.checksum ?? content.body.checksum
        let operation = Operation.write(
            Operation.Write(
                key: key, cookie: cookie, content: content,
                checksum: checksum, forceSync: false,
                condition: nil, completion: completion))
        return committer.gather(operation, for: self)
    }

    /// Commits the writes queued by ``gather(_:cookie:_:completion:)``, unless a commit is running.
    package func commitGathered() { committer.commitGathered(for: self) }

    /// Queues a delete.
    ///
    /// On success, `completion` gets the size stored in the deleted record's header. Otherwise
    /// `condition` and `completion` work as in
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

    /// Creates a temporary file for a large upload in this volume's directory.
    ///
    /// Blocks.
    package func makeSpool() throws(NeedleError) -> Spool {
        Spool(
            file: try disk { () throws(DiskError) in
                try environment.disk.openNameless(in: paths.directory)
            }, closers: environment.maintainers)
    }

    /// Throws unless the volume's disk has `bytes` free, or cannot be measured; blocks.
    package func requireFreeSpace(_ bytes: UInt64) throws(NeedleError) {
        guard let free = try? environment.disk.space(at: paths.directory).available, free < bytes
        else { return }
        throw .diskFull(
            "the upload and its temporary file need \(Quantity.size(bytes)) in "
                + "\(paths.directory), which has \(Quantity.size(free)) free"
        )
    }

    func enqueue(_ operation: Operation) { committer.enqueue(operation, for: self) }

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

    /// Returns the error that currently prevents both writes and deletes, if any.
    package func refusal() -> NeedleError? {
        if hold == .sealed { return .moving(id) }
        return state.withLock { state in
            if state.isClosed { return .closed(id) }
            if let readOnly = state.restrictions.effective, !readOnly.canDelete {
                return .readOnly(id, reason: readOnly.reason)
            }
            // These entries are held in memory until a checkpoint has written them to the index.
            let outside = state.recent.count + (state.flushing?.count ?? 0)
            if outside > Volume.maximumRecentEntries { return .overloaded(id) }
            return nil
        }
    }

}
