import Bytes
package import Model
import Locks

extension Volume {
    /// Reads a needle from the page cache, or returns `.wouldBlock` if the data is not cached.
    ///
    /// A large needle is returned only if its data was verified earlier. With `includeDeleted`, a
    /// deleted needle is returned too. Callable from any thread.
    ///
    /// The index lookup avoids disk I/O only if the volume has a ``DiskMonitor``, which servers use
    /// to detect stalled disks. Without a monitor, the lookup may block.
    /// A caller that needs less than the whole file says so with `extent`.
    package func readCached(
        _ key: NeedleKey, cookie: UInt32, includeDeleted: Bool = false, extent: ReadExtent = .whole
    ) throws(NeedleError) -> ReadOutcome {
        let located: (Generation, IndexEntry)?
        do {
            located = try locate(key, mayBlock: false, onlyCurrent: true)
        } catch .index {
            return .wouldBlock
        }
        guard let (generation, entry) = located, includeDeleted || !entry.isDeleted else {
            return .notFound
        }
        do throws(NeedleError) {
            let extent = sufficient(extent, for: key, in: generation.data)
            guard
                let needle = try generation.data.readCached(key, entry, extent: extent, for: self),
                needle.hasMetaCRC || isSummaryInMemory(key)
            else { return .wouldBlock }
            return try isReadable(needle, cookie, entry, in: generation.data)
                ? .found(needle) : .notFound
        } catch {
            throw recordingDamage(error, key, cookie, in: generation.data)
        }
    }

    /// Reads a needle, blocking on the disk if necessary.
    ///
    /// A damaged index is rebuilt first, which reads the whole volume. Throws `.damaged` if the result
    /// may be outdated, until ``setReadOnly(_:canDelete:)`` accepts the loss that has caused this.
    ///
    /// Up to 1 MiB is loaded from shards into memory. With `streamsBase`, every large needle stays
    /// in its shards, at the cost of reading it twice. With `acceptsOutdated`, a key that
    /// ``mayBeOutdated(_:)`` is read anyway. A local record of up to `loadedSize` bytes comes in
    /// memory, so that a caller who wants all of it reads it once.
    ///
    /// - Returns: `nil` if the needle is unknown, has expired or has another cookie. A deleted
    ///   needle is returned only with `includeDeleted`.
    package func read(
        _ key: NeedleKey, cookie: UInt32, includeDeleted: Bool = false, streamsBase: Bool = false,
        acceptsOutdated: Bool = false, extent: ReadExtent = .whole, loadedSize: UInt64 = 0
    ) throws(NeedleError) -> StoredNeedle? {
        guard let (generation, entry) = try locateRepairing(key, onlyCurrent: !acceptsOutdated),
            includeDeleted || !entry.isDeleted
        else { return nil }
        do throws(NeedleError) {
            let data = generation.data
            let needle: StoredNeedle
            if extent == .metadata, let described = try readMetadata(key, entry, in: data) {
                needle = described
            } else if extent == .wholeUnlessTiered,
                let described = try describeObject(key, entry, in: data)
            {
                needle = described
            } else {
                needle = try data.read(
                    key, entry, inMemory: entry.size <= loadedSize && !data.isInBase(entry),
                    streamsBase: streamsBase,
                    extent: sufficient(extent, for: key, in: data), for: self)
            }
            return try isReadable(needle, cookie, entry, in: generation.data) ? needle : nil
        } catch {
            // A base is deleted soon after the replica has left it.
            if error.isBaseUnreachable, hasReplaced(generation.data) {
                return try read(
                    key, cookie: cookie, includeDeleted: includeDeleted, streamsBase: streamsBase,
                    acceptsOutdated: acceptsOutdated, extent: extent, loadedSize: loadedSize)
            }
            if case .io(let reason) = error, !entry.isDeleted, !generation.data.isInBase(entry) {
                let file = Recovery.DamagedFile(cookie: cookie, offset: entry.offset, found: reason)
                noteDamage(key, file, in: generation.data)
            }
            throw recordingDamage(error, key, cookie, in: generation.data)
        }
    }

    /// Returns the extent to read; only a whole read tells whether known damage still exists.
    private func sufficient(_ extent: ReadExtent, for key: NeedleKey, in data: DataFile)
        -> ReadExtent
    {
        extent == .whole || extent == .wholeUnlessTiered || isSuspect(key, in: data)
            ? .whole : extent
    }

    /// Returns whether a compaction or rebase has replaced a data file.
    func hasReplaced(_ data: DataFile) -> Bool {
        state.withLock { $0.generation.data !== data } && successor?.hasReplaced(data) != false
    }

    /// Lists the file as damaged if `error` reports damage, and returns `error`.
    private func recordingDamage(
        _ error: NeedleError, _ key: NeedleKey, _ cookie: UInt32, in data: DataFile
    ) -> NeedleError {
        guard case .damaged(_, let offset, let expected, let found) = error else { return error }
        let file = Recovery.DamagedFile(
            cookie: cookie, offset: offset, found: "\(found) instead of \(expected)")
        noteDamage(key, file, in: data)
        return error
    }

    /// Returns whether a needle has the cookie and has not expired; throws if it is damaged.
    func isReadable(
        _ needle: StoredNeedle, _ cookie: UInt32, _ entry: IndexEntry, in data: DataFile
    ) throws(NeedleError) -> Bool {
        if let verified = needle.verifiedCookie,
            verified == cookie || provenCookieDamage(needle, entry) != nil
        {
            throw .damaged(
                id, offset: entry.offset, expected: "needle \(hex(needle.id))",
                found: MetaCRCFault.text)
        }
        guard
            needle.hasMetaCRC || matchesIndex(needle.id, entry, in: data, data.summary(of: needle))
        else {
            throw .damaged(
                id, offset: entry.offset, expected: "needle \(hex(needle.id))",
                found: Volume.fingerprintFault)
        }
        if needle.verifiedCookie == nil, mayListDamage.load(ordering: .relaxed), needle.wasReadWhole
        {
            noteIntact(needle.id, at: entry.offset)
        }
        guard needle.accepts(cookie) else { return false }
        return needle.ttl.isNone || !hasExpired(needle)
    }

    /// Returns the newest committed entry of a key, and the index generation that it belongs to.
    ///
    /// Memory is searched before the index, so that an entry is not missed while a checkpoint moves
    /// it to the index. `forWriting` selects a lookup that is faster for runs of new keys.
    ///
    /// If `mayBlock` is false, this throws `.index` instead of waiting for the disk. A volume
    /// without a ``DiskMonitor`` does not guard against stalled disks, and ignores `mayBlock`.
    ///
    /// With `onlyCurrent`, this throws if a gap may hide a newer record of the key.
    func locate(
        _ key: NeedleKey, forWriting: Bool = false, mayBlock: Bool = true, onlyCurrent: Bool = false
    ) throws(NeedleError) -> (Generation, IndexEntry)? {
        let (generation, entry, isClosed, mayBeIndexed, doubtfulEnd) = state.withLock { state in
            (
                state.generation, state.recent[key] ?? state.flushing?[key], state.isClosed,
                key <= state.largestIndexedKey, state.counts.doubtfulEnd
            )
        }
        if isClosed {
            // A read that began before a move continues in the new directory.
            guard let successor else { throw .closed(id) }
            return try successor.locate(key, mayBlock: mayBlock, onlyCurrent: onlyCurrent)
        }
        var found = entry
        if found == nil, mayBeIndexed {
            let index = generation.index
            func lookup() throws(NeedleError) -> IndexEntry? {
                try forWriting ? index.lookup(new: key) : index.lookup(key)
            }
            if let monitor = environment.monitor {
                found = try mayBlock ? monitor.measure(lookup) : index.lookup(key, mayBlock: false)
            } else {
                found = try lookup()
            }
        }
        if onlyCurrent, (found?.offset ?? 0) < doubtfulEnd { throw .mayBeOutdated(in: id) }
        return found.map { (generation, $0) }
    }

    /// Returns whether the index entry of a key can be looked up without disk I/O.
    ///
    /// A volume without a ``DiskMonitor`` does not guard against stalled disks, so it skips the
    /// check and returns `true`.
    func isInMemory(_ key: NeedleKey) -> Bool {
        guard environment.monitor != nil else { return true }
        let index = state.withLock { key <= $0.largestIndexedKey ? $0.generation.index : nil }
        return index?.isResident(key) ?? true
    }

    /// Like ``isInMemory(_:)``, but for the key's ``RecordSummary``.
    ///
    /// A read needs the summary's fingerprint to verify a record that has no metadata CRC.
    func isSummaryInMemory(_ key: NeedleKey) -> Bool {
        guard environment.monitor != nil else { return true }
        let index = state.withLock { $0.tally == nil ? nil : $0.generation.index }
        return index?.isSummaryResident(key) ?? true
    }

    /// Like ``locate(_:forWriting:mayBlock:onlyCurrent:)``, but rebuilds a damaged index and retries.
    func locateRepairing(
        _ key: NeedleKey, forWriting: Bool = false, onlyCurrent: Bool = false
    ) throws(NeedleError) -> (Generation, IndexEntry)? {
        do {
            return try locate(key, forWriting: forWriting, onlyCurrent: onlyCurrent)
        } catch .index(_, let reason) {
            try repairIndex(reason)
            return try locate(key, onlyCurrent: onlyCurrent)
        }
    }
}
