import Bytes
import Log
import Model
import Locks

extension Volume {
    /// Computes the missing fingerprints (per-file hashes), so that their sum, ``digest``, becomes
    /// available.
    ///
    /// From then on, every change updates the digest. The call blocks and its disk reads are
    /// rate-limited, while the volume stays in service. An interrupted pass resumes without
    /// rereading records. If the index cannot be written, the fingerprints are kept in memory until
    /// the volume is closed.
    package func prepareFingerprints() throws(NeedleError) {
        guard digest == nil else { return }
        // Start between two commit batches, so that every later record gets a fingerprint.
        try exclusively { () throws(NeedleError) in
            self.state.withLock { $0.tally = $0.tally ?? DigestTally() }
        }
        var pass = FingerprintPass(self)
        try repairingIndex { () throws(NeedleError) in try pass.run() }
        environment.onChange()
        let (index, isFaulted) = state.withLock { ($0.generation.index, $0.restrictions.isFaulted) }
        guard !index.hasUnsavedSummaries, !isFaulted, environment.space.reason == nil else {
            return
        }
        do throws(NeedleError) {
            try checkpoint()
        } catch {
            environment.logger.warning("volume \(id): its digest is not saved yet: \(error)")
        }
    }
}

/// Computes missing summaries (fingerprint and append time), one page of index entries at a time.
private struct FingerprintPass {
    /// The number of entries per transaction; writes pause while a page is added to the digest.
    private static let pageSize = 16_384
    /// The number of rounds without progress after which the index is considered corrupt.
    private static let maximumStalls = 16

    private let volume: Volume
    private var pacer: Pacer
    /// The data file, with its index, that has already been scanned for tombstones.
    private var searched: Volume.Generation?

    init(_ volume: Volume) {
        self.volume = volume
        pacer = volume.makePacer()
    }

    mutating func run() throws(NeedleError) {
        var stalls = 0
        let meter = volume.meters.fingerprints
        meter.begin(
            total: UInt64(try volume.state.withLock { $0.generation }.index.statistics().entries))
        defer { meter.reset() }
        while let first = volume.state.withLock({ $0.tally?.next }) {
            let (generation, entries) = try volume.summarizedPage(
                first...NeedleKey.max, limit: Self.pageSize)
            let missing = entries.filter { $0.entry.summary == nil }
            if searched !== generation, missing.contains(where: { $0.entry.isDeleted }) {
                try generation.data.skippingBadSectors {
                    data throws(NeedleError) in
                    try dateTombstones(in: generation, reading: data)
                }
                searched = generation
                continue
            }
            var summarized: [KeyedEntry] = []
            try RecordRuns.forEach(missing[...], in: generation.data) {
                file, bytes throws(NeedleError) in
                let entry = try generation.data.skippingBadSectors {
                    data throws(NeedleError) in
                    try summarize(file.key, file.entry, bytes, in: generation, reading: data)
                }
                summarized.append((file.key, entry))
            }
            try store(summarized, in: generation)
            try volume.exclusively { [volume] () throws(NeedleError) in
                try FingerprintPass.countPage(of: volume)
            }
            meter.advance(by: UInt64(entries.count))
            stalls = volume.state.withLock { $0.tally?.next } == first ? stalls + 1 : 0
            guard stalls < Self.maximumStalls else {
                throw .index(volume.id, "the fingerprints from key \(hex(first)) on are not kept")
            }
        }
    }

    /// Adds the next page of entries to the volume's partial digest, on the commit thread.
    private static func countPage(of volume: Volume) throws(NeedleError) {
        guard let before = volume.state.withLock({ $0.tally }), let first = before.next else {
            return
        }
        let (generation, entries) = try volume.summarizedPage(
            first...NeedleKey.max, limit: pageSize)
        var after = before
        after.advance(over: entries, areLast: entries.count < pageSize)
        volume.state.withLock { [after] state in
            if state.generation === generation, state.tally == before { state.tally = after }
        }
    }

    private mutating func summarize(
        _ key: NeedleKey, _ entry: IndexEntry, _ bytes: ByteBuffer?,
        in generation: Volume.Generation, reading data: DataFile
    ) throws(NeedleError) -> IndexEntry {
        var entry = entry
        guard !entry.isDeleted else {
            // The tombstone was not found, so date the delete just after the write.
            var written = data.baseRow(key, entry)?.summary.appendTime ?? 0
            if !data.isInBase(entry) { written = try data.frame(at: entry.offset)?.appendedAt ?? 0 }
            entry.summary = .tombstone(
                at: (1..<Counts.latestTime).contains(written) ? written + 1 : 0)
            return entry
        }
        let reading = try data.summarize(key, entry, bytes: bytes)
        if let damage = reading.damage { volume.noteDamage(key, damage, in: generation.data) }
        try volume.pace(&pacer, reading.bytes)
        entry.summary = reading.summary
        return entry
    }

    /// Stores the deletion time of each deleted file in its index entry.
    ///
    /// The index does not point to tombstones, so this scans the data file's record headers to find
    /// them.
    private mutating func dateTombstones(in generation: Volume.Generation, reading data: DataFile)
        throws(NeedleError)
    {
        guard data.version == 3,
            let end = volume.state.withLock({ $0.generation === generation ? $0.end : nil })
        else { return }
        var cursor = RecordCursor(data, from: data.firstLocalRecord, to: end)
        var found: [NeedleKey: IndexEntry] = [:]
        while !cursor.isAtEnd {
            let start = cursor.position
            if let record = try cursor.nextIfDelete(), found[record.header.id] == nil,
                var entry = try volume.summarizedEntry(record.header.id), entry.isDeleted,
                entry.summary == nil, entry.offset < record.offset
            {
                entry.summary = .tombstone(at: record.appendedAt)
                found[record.header.id] = entry
            }
            try volume.pace(&pacer, min(cursor.position - start, UInt64(PositionedBuffer.window)))
            guard found.count == Self.pageSize else { continue }
            try store(found.ascending, in: generation)
            found = [:]
        }
        try store(found.ascending, in: generation)
    }

    /// Attaches summaries to the entries that have not changed since they were read.
    private func store(
        _ summarized: [KeyedEntry], in generation: Volume.Generation
    ) throws(NeedleError) {
        guard !summarized.isEmpty else { return }
        // The lock keeps a checkpoint from moving entries from memory into the index.
        let result = volume.maintenance.withLock { _ in
            Result { () throws(NeedleError) in try storeLocked(summarized, in: generation) }
        }
        try result.get()
    }

    private func storeLocked(
        _ summarized: [KeyedEntry], in generation: Volume.Generation
    ) throws(NeedleError) {
        let indexed = volume.state.withLock { state -> [KeyedEntry] in
            guard state.generation === generation, !state.isClosed else { return [] }
            var indexed: [KeyedEntry] = []
            for (key, entry) in summarized {
                if let recent = state.recent[key] {
                    if recent.isSameRecord(as: entry) { state.recent.set(key, entry) }
                } else if let flushing = state.flushing?[key] {
                    if flushing.isSameRecord(as: entry) { state.flushing?.set(key, entry) }
                } else {
                    indexed.append((key, entry))
                }
            }
            return indexed
        }
        guard !indexed.isEmpty else { return }
        let index = generation.index
        // On a nearly full disk, leave the remaining space for deletes and compaction.
        if !index.hasUnsavedSummaries, volume.environment.space.reason == nil {
            do throws(NeedleError) {
                return try index.storeSummaries(indexed)
            } catch {
                volume.environment.logger.warning(
                    "volume \(volume.id): keeping fingerprints in memory only: \(error)")
            }
        }
        try index.keepSummaries(indexed)
    }
}
