import Bytes
import Model

/// Builds an index and its counters from records that are applied in data file order.
struct IndexBuilder {
    let index: NeedleIndex
    var data: DataFile
    /// Entries that are not in the index yet.
    private(set) var pending = RecentMap()
    var counts: Counts
    var deleteLog: DeleteLog
    private let logsOverwrites: Bool
    /// The digest of all live files, including those in `pending`.
    ///
    /// It is `nil` if the caller does not need a digest, or if a file's fingerprint is unknown.
    var digest: Digest?
    private(set) var lastRecord: UInt64
    /// Whether `index` had entries before this builder was created.
    private let indexHasEntries: Bool
    /// The largest key at the last flush, or `nil` before the first flush.
    private var flushedMaxKey: NeedleKey?
    /// The rows that are not in the index yet, which take 4 MB for a volume of 30 GB.
    private(set) var blockRows: [BlockRow] = []
    /// Returns the block checksums that an earlier index has for a key.
    var knownBlockRow: @Sendable (NeedleKey) -> BlockRow? = { _ in nil }

    init(index: NeedleIndex, data: DataFile, kind: CollectionKind, from checkpoint: Checkpoint?) {
        logsOverwrites = kind.keepsHistory
        self.index = index
        self.data = data
        counts = checkpoint?.counts ?? Counts()
        deleteLog = checkpoint?.deleteLog ?? DeleteLog()
        lastRecord = checkpoint?.lastRecord ?? 0
        indexHasEntries = checkpoint != nil
    }

    /// Whether this builder has written entries to the index.
    var hasFlushed: Bool { flushedMaxKey != nil }

    /// The newest entry of a key.
    func entry(_ key: NeedleKey) throws(NeedleError) -> IndexEntry? {
        guard key <= counts.maxKey else { return nil }
        if let entry = pending[key] { return entry }
        return mayBeStored(key) ? try index.lookup(key) : nil
    }

    /// Like ``entry(_:)``, for a pass that changes nothing and whose keys mostly ascend.
    func entry(_ key: NeedleKey, through window: inout EntryWindow) throws(NeedleError)
        -> IndexEntry?
    {
        if let entry = pending[key] { return entry }
        if hasFlushed, let entry = window.entry(key, in: index) { return entry }
        return try entry(key)
    }

    private func mayBeStored(_ key: NeedleKey) -> Bool {
        indexHasEntries || flushedMaxKey.map { key <= $0 } == true
    }

    /// Returns the files in `damaged` that have not been overwritten or deleted since.
    func current(_ damaged: DamageList) throws(NeedleError) -> DamageList {
        var list = damaged
        for (key, file) in damaged.files {
            let entry = try entry(key)
            if entry?.offset != file.offset || entry?.isDeleted == true { list.remove(key) }
        }
        return list
    }

    mutating func apply(
        _ record: ScannedRecord, summary: RecordSummary? = nil
    ) throws(NeedleError) {
        let key = record.header.id
        let isDelete = record.isDelete
        let old = try entry(key)
        counts.count(
            key: key, old: old, oldLength: old.map { data.length(size: $0.size) } ?? 0,
            ownLength: record.length, isDelete: isDelete, appendedAt: record.appendedAt)
        if let old, !old.isDeleted {
            counts.ages.remove(
                key, data.dates(of: key, old).lifetime, bytes: data.length(size: old.size))
        }
        if !isDelete {
            counts.ages.add(
                key, record.lifetime, bytes: record.length, appendedAt: record.appendedAt)
        }
        lastRecord = record.offset
        if record.header.size > BlockRow.wholeFileBytes, let row = knownBlockRow(key) { add(row) }
        var new = IndexEntry(offset: record.offset, size: record.header.size, check: record.check)
        new.summary = summary
        if isDelete {
            guard let old else { return }
            new.offset = old.offset
            new.size = old.size
            new.check = old.check
            new.isDeleted = true
            // A repeated delete keeps the time of the first.
            if old.isDeleted {
                new.summary = try summarized(key)?.summary
            } else {
                deleteLog.add(
                    bytes: data.length(size: old.size) + record.length,
                    at: record.appendedAt / 1_000_000_000, size: record.end, offset: record.offset)
            }
        } else if logsOverwrites, let old, !old.isDeleted {
            deleteLog.add(
                bytes: data.length(size: old.size), at: record.appendedAt / 1_000_000_000,
                size: record.end, offset: record.offset)
        }
        try put(key, new, replacing: old)
    }

    mutating func add(_ row: BlockRow) { blockRows.append(row) }

    /// Applies a record, and computes its summary (fingerprint and append time) unless `digest` is
    /// `nil`; `bytes` are those of the record, if they are at hand.
    mutating func applySummarizing(_ record: ScannedRecord, bytes: ByteBuffer?) throws(NeedleError)
    {
        var summary: RecordSummary?
        if digest != nil {
            let entry = IndexEntry(
                offset: record.offset, size: record.header.size, check: record.check)
            summary =
                record.isDelete
                ? .tombstone(at: record.appendedAt)
                : try data.summarize(record.header.id, entry, bytes: bytes).summary
        }
        try apply(record, summary: summary)
    }

    /// Returns the newest entry of a key with its summary.
    ///
    /// Unlike ``entry(_:)``, this also looks up keys above `counts.maxKey`. An interrupted recovery
    /// can leave entries in the index that the checkpoint does not count, but that the stored
    /// digest includes.
    private func summarized(_ key: NeedleKey) throws(NeedleError) -> IndexEntry? {
        if let entry = pending[key] { return entry }
        return mayBeStored(key) ? try index.summarizedEntry(key) : nil
    }

    private mutating func put(_ key: NeedleKey, _ entry: IndexEntry, replacing old: IndexEntry?)
        throws(NeedleError)
    {
        if let known = digest {
            let isNew = old == nil && !indexHasEntries
            digest = known.replacing(key, isNew ? nil : try summarized(key), with: entry)
        }
        pending.set(key, entry)
        if pending.count >= NeedleIndex.buildBatch { try flush(nil) }
    }

    /// Fills in the missing summaries from `source`, and computes the digest.
    ///
    /// Stops without computing the digest if `source` has no summary for a key.
    mutating func summarizeAll(from source: (NeedleKey) -> RecordSummary?) throws(NeedleError) {
        try flush(nil)
        var tally = DigestTally()
        while let first = tally.next {
            var page = try index.summarizedPage(
                first...NeedleKey.max, limit: NeedleIndex.buildBatch)
            for place in page.indices where page[place].entry.summary == nil {
                guard let summary = source(page[place].key) else { return }
                page[place].entry.summary = summary
            }
            try index.storeSummaries(page)
            tally.advance(over: page, areLast: page.count < NeedleIndex.buildBatch)
        }
        digest = tally.complete
    }

    /// Sets an entry taken from another index, whose record is missing from the data file.
    mutating func set(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) {
        let old = try self.entry(key)
        if old?.isDeleted ?? true { counts.files += 1 }
        if entry.isDeleted { counts.deletes += 1 }
        if let old, !old.isDeleted {
            counts.ages.remove(
                key, data.dates(of: key, old).lifetime, bytes: data.length(size: old.size))
        }
        counts.maxKey = max(counts.maxKey, key)
        try put(key, entry, replacing: old)
    }

    /// Sets the offset of the last record, if records were applied out of order.
    mutating func noteLastRecord(_ offset: UInt64) { lastRecord = offset }

    /// Returns the checkpoint for the applied records, which end at `watermark`.
    func checkpoint(at watermark: UInt64) throws(NeedleError) -> Checkpoint {
        try Checkpoint(
            of: data, watermark: watermark, lastRecord: lastRecord, counts: counts,
            deleteLog: deleteLog)
    }

    /// Commits the pending entries to the index, along with `checkpoint` and the list of `damaged`
    /// files if they are given.
    mutating func flush(_ checkpoint: Checkpoint?, damaged: DamageList? = nil) throws(NeedleError) {
        let sorted = pending.ascending
        try index.commit(
            sorted, checkpoint, volumeDigest: digest, damaged: damaged?.saved, blockRows: blockRows)
        blockRows = []
        flushedMaxKey = counts.maxKey
        pending = checkpoint == nil ? pending.successor : RecentMap()
    }
}
