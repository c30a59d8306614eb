import Bytes
import Log
import Model
import Platform
import Locks

extension Volume {
    /// Work that is deferred until a volume's first change, so that reading modifies nothing.
    struct Preparation: Sendable {
        /// The length of the data file when opened; bytes after the last needle will be truncated.
        var fileLength: UInt64
        /// The SeaweedFS index files that the first change makes stale.
        var staleFiles: [String]
        /// Whether SeaweedFS wrote `staleFiles`, in which case they may hold changes that the data
        /// file lacks.
        var isForeign: Bool
        /// The file that already has the bytes which were truncated after `fileLength`.
        var tornCopy: String?

        /// Whether a SeaweedFS index must be read before the first change.
        var hasForeignIndex: Bool { isForeign && !staleFiles.isEmpty }
    }

    /// Performs the pending ``Preparation``, if any, on the commit thread.
    ///
    /// A torn tail is saved before it is truncated. Changes recorded only in `.idx` are appended
    /// and checkpointed before `.idx` is removed. After a crash the steps are repeated.
    func prepareForChange() throws(NeedleError) {
        let (preparation, generation, end) = state.withLock {
            ($0.preparation, $0.generation, $0.end)
        }
        guard let preparation else { return }
        if preparation.fileLength > end {
            try truncateTornEnd(generation.data, at: end, preparation)
        }
        if !preparation.staleFiles.isEmpty {
            if preparation.isForeign {
                try appendIndexOnlyChanges(generation)
                try checkpoint()
            }
            try disk { () throws(DiskError) in
                for path in preparation.staleFiles { try environment.disk.remove(path) }
                try paths.syncDirectories(environment.disk)
            }
            environment.logger.log(
                preparation.isForeign ? .info : .debug,
                """
                volume \(id): removed SeaweedFS index files that this write makes stale: \
                \(preparation.staleFiles.joined(separator: ", "))
                """)
        }
        state.withLock { $0.preparation = nil }
    }

    /// The number of bytes of a torn tail that exist twice while it is saved.
    static let tornPieceBytes: UInt64 = 4 << 20

    /// Truncates the bytes after the last needle, saving them first unless they are all zeros.
    private func truncateTornEnd(
        _ data: DataFile, at end: UInt64, _ preparation: Preparation
    ) throws(NeedleError) {
        let tail = end..<preparation.fileLength
        if try !data.isZero(from: end, to: tail.upperBound) {
            let path = preparation.tornCopy ?? paths.torn(at: end)
            environment.space.makeRoom(for: min(Self.tornPieceBytes, UInt64(tail.count)))
            do throws(DiskError) {
                try move(tail, of: data, to: path, isNew: preparation.tornCopy == nil)
            } catch {
                // A copy that holds nothing of its own would only keep the disk full.
                if state.withLock({ $0.preparation?.tornCopy == nil }) {
                    try? environment.disk.remove(path)
                }
                throw NeedleError(error)
            }
            environment.logger.warning(
                "volume \(id): \(tail.count) bytes at offset \(end) are not a complete needle; saved to \(path)"
            )
        }
        try disk { () throws(DiskError) in try data.file.truncate(to: end) }
        try sync(data)
    }

    /// Saves a tail from its end, and truncates all but its first piece.
    ///
    /// The tail of a large upload may exceed the free space, and no delete is possible before it is gone.
    private func move(
        _ tail: Range<UInt64>, of data: DataFile, to path: String, isNew: Bool
    ) throws(DiskError) {
        let copy = try environment.disk.open(path, isNew ? .createOrTruncate : .readWrite)
        let end = tail.lowerBound
        for start in stride(from: end, to: tail.upperBound, by: Int(Self.tornPieceBytes)).reversed()
        {
            let length = min(Self.tornPieceBytes, tail.upperBound - start)
            try copy.copy(from: data, at: start, to: start - end, length: length)
            try copy.sync()
            if start + length == tail.upperBound {
                try environment.disk.syncDirectory(paths.directory)
            }
            guard start > end else { return }
            state.withLock {
                $0.preparation?.tornCopy = path
                $0.preparation?.fileLength = start
            }
            try data.file.truncate(to: start)
        }
    }

    /// Returns whether a zero-size record is marked as an empty file rather than a tombstone.
    private func isVerifiedAsFile(_ data: DataFile, at offset: UInt64) throws(NeedleError) -> Bool {
        var scanner = RecordScanner(data, from: offset, to: offset + data.length(size: 0))
        guard case .record(let record) = try scanner.next() else { return false }
        return !record.isDelete
    }

    /// Returns the sorted keys whose latest state may be known only from the `.idx`.
    ///
    /// These are the empty files, and the deletes that have no tombstone in the data file.
    private func keysOnlyInLegacyIndex(
        _ data: DataFile, end: UInt64
    ) throws(NeedleError) -> [NeedleKey] {
        let legacy = try LegacyIndex(
            opening: paths.foundLegacyIndex(environment.disk), on: environment.disk, data: data,
            declared: nil)
        var special = Set<NeedleKey>()
        try legacy?.forEachRow { (row) throws(NeedleError) in
            // The last row of a key decides. A size of 0 may be an empty file, and a delete has no
            // tombstone if its offset is 0 or beyond the data.
            if row.size == 0 || row.offset == 0 || (row.isDelete && row.offset >= end) {
                special.insert(row.key)
            } else {
                special.remove(row.key)
            }
        }
        return special.sorted()
    }

    /// Appends records for the empty files and deletes that are known only from the `.idx`.
    ///
    /// Afterwards the index can be rebuilt from the data file alone.
    private func appendIndexOnlyChanges(_ generation: Generation) throws(NeedleError) {
        let data = generation.data
        let end = state.withLock { $0.end }
        let special = try keysOnlyInLegacyIndex(data, end: end)
        var buffer = ByteBuffer()
        var changes: [NeedleKey: IndexEntry] = [:]
        var (counts, tally) = state.withLock { ($0.counts, $0.tally) }
        var lastRecord: UInt64?
        for key in special {
            guard let (_, entry) = try locateRepairing(key) else { continue }
            guard entry.isDeleted || entry.size == 0, let old = try data.header(at: entry.offset),
                old.id == key
            else { continue }
            if !entry.isDeleted, try isVerifiedAsFile(data, at: entry.offset) { continue }
            let offset = end + UInt64(buffer.readableBytes)
            let now = max(environment.now(), counts.lastAppend + 1)
            counts.lastAppend = now
            if entry.isDeleted {
                Record.encodeDelete(
                    key: key, cookie: old.cookie, version: data.version, now: now, into: &buffer)
            } else {
                let record = try Record.encode(
                    (key, old.cookie), NeedleContent(body: .bytes(ByteBuffer())), checksum: 0,
                    version: data.version, volumeTTL: .none, now: now, at: offset, into: &buffer
                )
                var new = IndexEntry(offset: offset, size: record.size, check: record.check)
                if tally != nil {
                    let empty = FingerprintInput(
                        key: key, cookie: old.cookie, length: 0, checksum: 0)
                    new.summary = RecordSummary(
                        fingerprint: empty.bareFingerprint,
                        appendTime: data.version == 3 ? record.time : 0
                    )
                    tally?.replace(key, (try? summarizedEntry(key)) ?? entry, with: new)
                }
                changes[key] = new
            }
            lastRecord = offset
        }
        guard buffer.readableBytes > 0 else { return }
        try disk { () throws(DiskError) in
            try data.file.write(buffer.readableBytesSpan, at: end)
        }
        try sync(data)
        state.withLock { [counts, lastRecord, changes, tally] state in
            state.end = end + UInt64(buffer.readableBytes)
            state.counts = counts
            state.lastRecord = lastRecord ?? 0
            for (key, entry) in changes { state.recent.set(key, entry) }
            if state.tally?.countedThrough != nil { state.tally = tally }
        }
    }
}
