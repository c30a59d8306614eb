import Locks

extension Volume {
    /// Copies the live needles to a new data file, after reserving space for it.
    ///
    /// Blocks, and obeys the store's rate limit. Reads, writes and deletes continue on the old file
    /// until ``commitCompaction()``.
    public func compact() throws(NeedleError) { try compactor.prepare(for: self) }

    /// Switches to the copy that ``compact()`` made.
    ///
    /// Writes wait for the last few records to be copied.
    /// - Returns: how long writes waited, in nanoseconds.
    @discardableResult
    public func commitCompaction() throws(NeedleError) -> UInt64 { try compactor.commit(for: self) }

    /// Discards the copy that ``compact()`` made, if there is one.
    public func discardCompaction() { compactor.discard(for: self) }

    /// Like ``discardCompaction()``, but also stops a ``compact()`` that is still copying.
    package func abortCompaction() { compactor.abort(for: self) }

    /// Whether a compaction is running, as opposed to waiting for its commit.
    var isCompactingNow: Bool {
        state.withLock { $0.isCompacting } && compactor.prepared.withLock { $0 == nil }
    }

}
