package import Model
import Locks

/// A change that makes a replica equal to another one.
package enum ReconciledChange: Sendable {
    /// Stores a file.
    ///
    /// `appendTime` is the append time on the source replica. A file with a TTL keeps that time, so
    /// that it expires on both replicas together.
    case write(NeedleKey, cookie: UInt32, content: NeedleContent, appendTime: UInt64)
    /// Deletes a file; does nothing if there is none.
    case delete(NeedleKey)
    /// Appends another tombstone for an already deleted file, to replace a damaged tombstone.
    case repeatedDelete(NeedleKey)
    /// Marks the file with this fingerprint as lost, because no replica can read it.
    ///
    /// Reads of the file then fail with an error.
    case lost(NeedleKey, fingerprint: UInt64)

    package var key: NeedleKey {
        switch self {
        case .write(let key, _, _, _), .delete(let key), .repeatedDelete(let key),
            .lost(let key, _):
            key
        }
    }
}

extension Volume {
    /// Applies changes in order and makes them durable, whatever the sync mode.
    ///
    /// Blocks. Ignores cookies, an operator's read-only setting, low free space and any
    /// ``VolumeHold``, but throws after a disk failure. On an error, some changes may have been
    /// applied.
    package func reconcile(_ changes: [ReconciledChange]) throws(NeedleError) {
        var rest = changes.map(\.withChecksum)[...]
        var needsCheckpoint = false
        repeat {
            // Commit one batch at a time, so that client writes are not starved.
            var count = 0
            var bytes = 0
            while count < rest.count, bytes < CommitBatch.bytes {
                bytes += rest[rest.startIndex + count].bytes
                count += 1
            }
            let batch = rest.prefix(count)
            rest = rest.dropFirst(count)
            if state.withLock({ $0.recent.count >= 2 * Volume.checkpointEntries }) {
                try checkpoint()
            }
            let isUnusual = try exclusively { () throws(NeedleError) in
                try self.commitReconciled(batch)
            }
            needsCheckpoint = needsCheckpoint || isUnusual
        } while !rest.isEmpty
        if needsCheckpoint { try checkpoint() }
    }

    /// Replaces damaged records with intact copies, each if its key is still in the expected state.
    ///
    /// Blocks, and bypasses the same checks as ``reconcile(_:)``. The copies form one batch.
    ///
    /// - Returns: The number of replaced records.
    package func replaceDamaged(_ copies: [(change: ReconciledChange, ifState: KeyState)])
        throws(NeedleError) -> Int
    {
        let copies = copies.map { (change: $0.change.withChecksum, ifState: $0.ifState) }
        let count = try exclusively { () throws(NeedleError) in
            var changes = [ReconciledChange]()
            var replaced = [KeyState]()
            for copy in copies where try self.keyState(copy.change.key) == copy.ifState {
                changes.append(copy.change)
                replaced.append(copy.ifState)
            }
            if !changes.isEmpty { _ = try self.commitReconciled(changes[...], areRepairs: true) }
            for (old, change) in zip(replaced, changes) {
                var time = self.originalTimes.time(of: old)
                // The damage may have destroyed the record's own time.
                if time == 0, case .write(_, _, _, let sourceTime) = change { time = sourceTime }
                guard time > 0, let new = try? self.keyState(old.key) else { continue }
                self.originalTimes.note(new, from: time)
            }
            return changes.count
        }
        // Without a checkpoint, recovery would scan the damaged records again.
        if count > 0 { try checkpoint() }
        return count
    }

    /// Commits and syncs one batch of changes, on the commit thread.
    ///
    /// - Returns: Whether the batch is durable only after a checkpoint; see
    ///   ``CommitBatch/needsCheckpoint``.
    private func commitReconciled(
        _ changes: ArraySlice<ReconciledChange>, areRepairs: Bool = false
    ) throws(NeedleError) -> Bool {
        if committer.isClosed { throw .closed(id) }
        let restrictions = state.withLock { $0.restrictions }
        if let refusal = restrictions.againstReconciling, restrictions.isFaulted || !changes.isEmpty
        {
            throw .readOnly(id, reason: refusal.reason)
        }
        var needsCheckpoint = false
        if !changes.isEmpty {
            environment.space.makeRoom(for: 0)
            try prepareForChange()
            var batch = CommitBatch(volume: self)
            let staged = Result { () throws(NeedleError) in
                try batch.stage(reconciled: changes, areRepairs: areRepairs)
            }
            if areRepairs { batch.keepLastWrite() }
            batch.finish()
            environment.space.spend(changes.reduce(0) { $0 + UInt64($1.bytes) })
            checkpointIfDue()
            if let failure = batch.failure { throw failure }
            try staged.get()
            needsCheckpoint = batch.needsCheckpoint
        }
        // Sync even if nothing was appended: a delete is skipped if the file is already deleted,
        // and that earlier delete may not be durable yet.
        if environment.sync != .always { try sync(state.withLock { $0.generation.data }) }
        return needsCheckpoint
    }
}

extension ReconciledChange {
    /// The approximate number of bytes that the change appends.
    fileprivate var bytes: Int {
        guard case .write(_, _, let content, _) = self else { return Int(Volume.recordOverhead) }
        return Int(content.body.length + Volume.recordOverhead)
    }

    /// The change with its checksum precomputed, to keep that work off the commit thread.
    fileprivate var withChecksum: ReconciledChange {
        guard case .write(let key, let cookie, var content, let appendTime) = self else {
            return self
        }
        content.checksum = content.checksum ?? content.body.checksum
        return .write(key, cookie: cookie, content: content, appendTime: appendTime)
    }
}
