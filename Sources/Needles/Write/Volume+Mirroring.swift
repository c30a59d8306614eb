package import Bytes
package import Model
import Locks

/// The reads and writes with which a mirror copies a volume from one site to the other.
extension Volume {
    /// Queues a change that replaces a file whatever its cookie, and keeps the start of its TTL.
    ///
    /// The change fails unless the file has one of the `expected` fingerprints, where 0 stands for
    /// no file. An empty list sets no condition. The change obeys the same restrictions as a
    /// client's, and is always synced.
    package func apply(
        copy change: ReconciledChange, expecting expected: [UInt64],
        completion: @escaping @Sendable (Result<Void, NeedleError>) -> Void
    ) {
        enqueue(.copy(Operation.Copy(change: change, expected: expected, completion: completion)))
    }

    /// Sets the time of the last upload to `second`, unless this volume's digest differs from
    /// `digest`.
    ///
    /// Blocks. A mirror calls this to give a copy the age of its original. Only the index stores
    /// the time. A volume with a TTL is left alone, because its records determine its age.
    package func backdate(to second: UInt64, ifDigestIs digest: (sum: UInt64, files: UInt64))
        throws(NeedleError)
    {
        let isEqual = try exclusively { () throws(NeedleError) in
            if self.committer.isClosed { throw .closed(self.id) }
            return self.state.withLock { state in
                guard state.generation.data.superBlock.ttl.isNone, let own = state.tally?.complete,
                    own.sum == digest.sum, own.files == digest.files
                else { return false }
                state.counts.backdate(to: second)
                return true
            }
        }
        if isEqual { try checkpoint() }
    }

    /// The number and length of the data file, and the ``digest`` of exactly that many bytes.
    package var head: (file: UInt64, end: UInt64, digest: (sum: UInt64, files: UInt64)?) {
        state.withLock {
            ($0.generation.number, $0.end, $0.tally?.complete.map { ($0.sum, $0.files) })
        }
    }

    /// Returns the current states of the keys that were written after an earlier ``head``.
    ///
    /// At most `limit` records are read, and `end` is the offset at which to continue. Blocks.
    /// Returns `nil` if the data file was replaced, or a header disagrees with the index.
    package func changes(inFile file: UInt64, after offset: UInt64, limit: Int) throws(NeedleError)
        -> (states: [KeyState], end: UInt64)?
    {
        guard let (entries, end) = try changedEntries(inFile: file, after: offset, limit: limit)
        else { return nil }
        let states = entries.compactMap { KeyState($0.key, $0.entry) }
        return states.count == entries.count ? (states, end) : nil
    }

    /// Like ``changes(inFile:after:limit:)``, but also for a volume without fingerprints.
    func changedEntries(inFile file: UInt64, after offset: UInt64, limit: Int) throws(NeedleError)
        -> (entries: [KeyedEntry], end: UInt64)?
    {
        let (generation, end) = state.withLock { ($0.generation, $0.end) }
        let data = generation.data
        guard generation.number == file, offset >= data.firstLocalRecord else { return nil }
        var reader = HeaderReader(data: data, length: end)
        var position = offset
        var entries: [NeedleKey: IndexEntry] = [:]
        for _ in 0..<limit where position < end {
            guard let header = try? reader.header(at: position) else { return nil }
            if kind.keepsHistory || paths.holdsBlobs, header.id == HistoryMark.key, header.size == 0
            {
                position += data.length(size: 0)
                continue
            }
            // The index points to a file's newest record, so a live entry before `position`
            // contradicts the header. A deleted entry keeps the offset of the file that was
            // deleted.
            guard header.isPlausible,
                let entry = try paths.holdsBlobs
                    ? locate(header.id)?.1 : summarizedEntry(header.id),
                entry.isDeleted || entry.offset >= position
            else { return nil }
            // The keys of blobs are consecutive, so a damaged one may be that of another record.
            if paths.holdsBlobs, entry.offset != position, try !reader.hasIntactDelete(at: position)
            {
                return nil
            }
            entries[header.id] = entry
            position += data.length(size: header.size)
        }
        return position <= end ? (entries.ascending, position) : nil
    }

    /// Returns those of `keys` that have a record or a tombstone from `offset` of the data file on.
    ///
    /// Blocks, and reads every header from there, because the index has no place for a tombstone.
    package func keys(among keys: Set<NeedleKey>, recordedFrom offset: UInt64) throws(NeedleError)
        -> Set<NeedleKey>
    {
        let (generation, end) = state.withLock { ($0.generation, $0.end) }
        var reader = HeaderReader(data: generation.data, length: end)
        var position = offset
        var found = Set<NeedleKey>()
        while let header = try reader.header(at: position), header.isPlausible {
            if keys.contains(header.id) { found.insert(header.id) }
            position += generation.data.length(size: header.size)
        }
        guard position == end else {
            throw .damaged(id, offset: position, expected: "a record", found: "none")
        }
        return found
    }

    /// Returns the cookie of a live or deleted file, and the last Unix second before it expires.
    ///
    /// Blocks, but reads neither the file's data nor a thin replica's base.
    package func identity(of state: KeyState) throws(NeedleError) -> (
        cookie: UInt32?, lastSecond: UInt64?
    ) {
        guard let (generation, entry) = try locateRepairing(state.key) else { return (nil, nil) }
        let data = generation.data
        let cookie =
            data.isInBase(entry)
            ? data.baseRow(state.key, entry)?.knownCookie : try? data.cookie(state.key, entry)
        guard !entry.isDeleted else { return (cookie, nil) }
        // The file's own TTL and the volume's TTL each give an expiry time, and the earlier
        // applies.
        var ends = [data.dates(of: state.key, entry).lifetime?.lastSecond]
        if !data.superBlock.ttl.isNone, state.appendTime > 0 {
            ends.append(state.appendTime / 1_000_000_000 + data.superBlock.ttl.seconds)
        }
        return (cookie, ends.compactMap(\.self).min())
    }
}

extension NeedleContent {
    /// Appends the metadata in the format of a record's fields, which preserves text that is not
    /// UTF-8.
    package func writeRecordFields(to buffer: inout ByteBuffer, appendTime: UInt64) {
        let time = min(appendTime, Counts.latestTime)
        Record.put(fieldsOf: self, volumeTTL: .none, now: time, clock: time, into: &buffer)
    }

    /// Reads the output of ``writeRecordFields(to:appendTime:)``.
    package init?(body: Body, recordFields: ByteBuffer) {
        guard let fields = RecordFields(recordFields) else { return nil }
        self.init(body: body, fields: fields)
    }
}
