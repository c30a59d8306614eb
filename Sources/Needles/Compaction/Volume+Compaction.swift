import Locks

extension Volume {
    /// Copies the live needles to a new data file, after reserving space for it.
    ///
    /// Blocks, and obeys the store's rate limit. Reads, writes and deletes continue on the old file
    /// until ``commitCompaction()``. Closing the volume discards the copy.
    public func compact() throws(NeedleError) { try compact(keepingDeletesAfter: nil) }

    /// Like ``compact()``, but also copies what was deleted after the Unix second `cutoff`.
    ///
    /// A bucket's names keep their whole history from then on.
    package func compact(keepingDeletesAfter cutoff: UInt64?) throws(NeedleError) {
        _ = try delayingClose { () throws(NeedleError) in
            try compactor.prepare(keepingDeletesAfter: cutoff, for: self)
        }
    }

    /// Switches to the copy that ``compact()`` made.
    ///
    /// Writes wait for the last few records to be copied.
    /// - Returns: how long writes waited, in nanoseconds.
    @discardableResult
    public func commitCompaction() throws(NeedleError) -> UInt64 {
        try delayingClose { () throws(NeedleError) in try compactor.commit(for: self) }
    }

    /// Discards the copy that ``compact()`` made, if there is one.
    package func discardCompaction() { compactor.discard(for: self) }

    /// Like ``discardCompaction()``, but also stops a ``compact()`` that is still copying.
    package func abortCompaction() { compactor.abort(for: self) }

    /// Whether a compaction is running, as opposed to waiting for its commit.
    var isCompactingNow: Bool {
        state.withLock { $0.isCompacting } && compactor.prepared.withLock { $0 == nil }
    }

    /// Runs a step of a compaction or a rebase, for which closing waits; throws if closing has begun.
    func delayingClose<Value>(_ step: () throws(NeedleError) -> Value) throws(NeedleError)
        -> Value
    {
        runningCompactions.add(1, ordering: .sequentiallyConsistent)
        defer { runningCompactions.subtract(1, ordering: .sequentiallyConsistent) }
        if committer.isClosed { throw .closed(id) }
        return try step()
    }
}
