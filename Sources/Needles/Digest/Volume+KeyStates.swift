import Log
package import Model
import Locks

extension Volume {
    /// The wrapping sum of the live files' fingerprints (hashes of content and metadata), and their
    /// count.
    ///
    /// Replicas are compared by this value, and reading it needs no I/O. It is `nil` until
    /// ``prepareFingerprints()`` has finished, and again after damage to the index. Expired files
    /// are included until a compaction removes them.
    package var digest: (sum: UInt64, files: UInt64)? {
        state.withLock { $0.tally?.complete }.map { ($0.sum, $0.files) }
    }

    /// The states of at most `limit` keys in a range, ascending, tombstones included.
    ///
    /// Blocks, but reads no data file. Throws while ``digest`` is `nil`.
    package func keyStates(
        from first: NeedleKey, through last: NeedleKey, limit: Int
    ) throws(NeedleError) -> [KeyState] {
        guard digest != nil else { throw fingerprintsNotReady }
        guard first <= last, limit > 0 else { return [] }
        let page = try repairingIndex { () throws(NeedleError) in
            try summarizedPage(first...last, limit: limit)
        }
        let states = page.entries.compactMap { KeyState($0.key, $0.entry) }
        guard states.count == page.entries.count else { throw resetDigest() }
        return states
    }

    /// The state of a key; `nil` if the volume has neither a file nor a tombstone for it.
    ///
    /// Blocks, but reads no data file. Throws while ``digest`` is `nil`.
    package func keyState(_ key: NeedleKey) throws(NeedleError) -> KeyState? {
        guard digest != nil else { throw fingerprintsNotReady }
        let entry = try repairingIndex { () throws(NeedleError) in try summarizedEntry(key) }
        guard let entry else { return nil }
        guard let found = KeyState(key, entry) else { throw resetDigest() }
        return found
    }

    /// Returns a key's newest index entry, with its summary (fingerprint and append time) if
    /// stored.
    func summarizedEntry(_ key: NeedleKey) throws(NeedleError) -> IndexEntry? {
        let (generation, entry, isClosed) = state.withLock {
            ($0.generation, $0.recent[key] ?? $0.flushing?[key], $0.isClosed)
        }
        if isClosed {
            guard let successor else { throw .closed(id) }
            return try successor.summarizedEntry(key)
        }
        if let entry { return entry }
        return try generation.index.summarizedEntry(key)
    }

    /// Returns the newest index entries, with their summaries, of the first `limit` keys in a
    /// range.
    ///
    /// `generation` identifies the data file to which the entries' offsets refer.
    func summarizedPage(
        _ keys: ClosedRange<NeedleKey>, limit: Int
    ) throws(NeedleError) -> (generation: Generation, entries: [KeyedEntry]) {
        try page(keys, limit: limit, withSummaries: true)
    }

    /// Like ``summarizedPage(_:limit:)``, but reads the stored summaries only if asked to.
    func page(_ keys: ClosedRange<NeedleKey>, limit: Int, withSummaries: Bool) throws(NeedleError)
        -> (generation: Generation, entries: [KeyedEntry])
    {
        // Read memory first, so that no entry is missed while a checkpoint moves it to the index.
        let (generation, recent, flushing, isClosed) = state.withLock {
            ($0.generation, $0.recent, $0.flushing, $0.isClosed)
        }
        if isClosed { throw .closed(id) }
        let indexed = try generation.index.page(keys, limit: limit, withSummaries: withSummaries)
        let last = indexed.count == limit ? indexed[limit - 1].key : keys.upperBound
        let covered = keys.lowerBound...last
        var newer = recent.entries.filter { covered.contains($0.key) }
        newer += (flushing?.entries ?? []).filter {
            covered.contains($0.key) && recent[$0.key] == nil
        }
        newer.sort { $0.key < $1.key }
        return (generation, indexed.overlaid(with: newer, limit: limit))
    }

    /// Runs `body`; if the index turns out to be damaged, rebuilds the index and retries once.
    func repairingIndex<R>(_ body: () throws(NeedleError) -> R) throws(NeedleError) -> R {
        do throws(NeedleError) {
            return try body()
        } catch .index(_, let reason) {
            try repairIndex(reason)
            return try body()
        }
    }

    private var fingerprintsNotReady: NeedleError {
        .invalid("volume \(id): its fingerprints are not ready; try again later")
    }

    /// Discards the digest because a fingerprint is missing, and returns the error to throw.
    func resetDigest() -> NeedleError {
        let wasReady = state.withLock { state in
            defer { state.resetTally() }
            return state.tally?.complete != nil
        }
        if wasReady { reportLostDigest() }
        return fingerprintsNotReady
    }

    func reportLostDigest() {
        environment.logger.warning(
            "volume \(id): a fingerprint in the index is damaged; the digest must be computed again"
        )
        environment.onChange()
    }
}

extension Volume.State {
    /// Clears `tally`, the running total behind ``Volume/digest``, which must then be recomputed.
    mutating func resetTally() {
        if tally != nil { tally = DigestTally() }
    }
}
