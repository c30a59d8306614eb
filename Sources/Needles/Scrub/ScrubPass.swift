import Model
import Locks

/// Reads one data file from the disk, in order, and updates ``Volume/damagedKeys``.
///
/// A range is *suspect* unless it is an intact record that is consistent with the index. A walk
/// over the index finds the files in suspect ranges, and each is verified individually. Records
/// appended during the pass are not scanned, nor is the base of a thin replica.
struct ScrubPass {
    /// Where a pass can be resumed.
    struct Progress: Equatable {
        /// The compaction revision of the data file.
        var revision: UInt16
        /// The offset below which all records have been checked.
        var position: UInt64
        /// The end offset of the last damage that may hide a tombstone, or 0 if there is none.
        var gapEnd: UInt64 = 0
        /// When the pass began, in unix seconds.
        var began: UInt64
    }

    /// The maximum number of pending suspect ranges.
    private static let batchSize = 4096
    /// Limits how often the index is walked, because each walk reads the whole index.
    ///
    /// After the first suspect range, the scan continues for `bytesPerEntry` times the number of
    /// index entries. One walk then handles all suspect ranges found so far.
    private static let bytesPerEntry: UInt64 = 256
    /// The number of deleted files whose tombstones are searched for in one scan.
    private static let searchedTombstones = 1 << 20

    let volume: Volume
    private let verifier: DiskVerifier
    private let end: UInt64
    private var cursor: RecordCursor
    private var lookup = ScanLookup()
    private var suspects: [Range<UInt64>] = []
    /// The entries of intact files that have lacked their check, with that check.
    private var checked: [KeyedEntry] = []
    /// The number of live files verified, or `nil` in a resumed pass.
    private var verifiedFiles: Int?
    private(set) var progress: Progress
    /// The ``DamageList/omissions`` at the start, which a resumed pass cannot make up for.
    private var omissions: UInt64 = 0
    private(set) var findings = DamageFindings()

    /// Starts a pass, or resumes at `saved` if that matches the data file.
    ///
    /// Reads fail once the volume closes or `isStopped` returns true.
    init(
        _ volume: Volume, from saved: Progress? = nil, pacer: Pacer,
        isStopped: @escaping @Sendable () -> Bool = { false }
    ) {
        self.volume = volume
        let (data, end) = volume.state.withLock { ($0.generation.data, $0.end) }
        self.end = end
        verifier = DiskVerifier(volume, data, end: end, pacer: pacer, isStopped: isStopped)
        let revision = data.superBlock.revision
        let first = data.firstLocalRecord
        if let saved, saved.revision == revision, saved.position >= first, saved.position <= end,
            saved.position % 8 == 0
        {
            progress = saved
        } else {
            progress = Progress(revision: revision, position: first, began: volume.wallSeconds)
            verifiedFiles = 0
            omissions = volume.state.withLock { $0.damage.omissions }
        }
        cursor = RecordCursor(verifier.view, from: progress.position, to: end, of: volume)
    }

    /// Whether a compaction has replaced the data file, which invalidates this pass.
    var isOutdated: Bool { volume.state.withLock { $0.generation.data !== verifier.data } }

    var bytesLeft: UInt64 { end - min(cursor.position, end) }

    /// Scans about `bytes` more bytes, and returns whether the pass is complete.
    ///
    /// Blocks.
    mutating func advance(bytes: UInt64) throws(NeedleError) -> Bool {
        do throws(NeedleError) {
            try scan(bytes)
            volume.storeChecks(exchange(&checked, with: []), of: verifier.data)
            guard cursor.isAtEnd, !isOutdated else { return false }
            try finish()
        } catch {
            if verifier.isOver() { throw .closed(volume.id) }
            // A compaction closes the old index, so errors are expected after one.
            if isOutdated { return false }
            throw error
        }
        guard settleOmissions() else { return false }
        volume.scrubState.withLock { [began = progress.began] in
            $0.completed = max(began, $0.completed ?? 0)
            $0.progress = nil
        }
        volume.changeSignal.raise()
        return true
    }

    /// Tells the damage list that the pass is complete; returns `false` if the pass is outdated.
    private func settleOmissions() -> Bool {
        let wasTruncated: Bool? = volume.state.withLock { state in
            guard state.generation.data === verifier.data else { return nil }
            defer { state.damage.settle(omissions: omissions) }
            return state.damage.isTruncated
        }
        if wasTruncated == true { volume.environment.onChange() }
        return wasTruncated != nil
    }

    private mutating func scan(_ bytes: UInt64) throws(NeedleError) {
        let start = cursor.position
        while cursor.position - start < bytes, suspects.count < ScrubPass.batchSize,
            checked.count < NeedleIndex.buildBatch,
            let step = try cursor.next()
        {
            switch step {
            case .record(let record):
                if try !accountsFor(record) { suspect(record.offset..<record.end, isGap: true) }
            case .damage(let damage):
                let isOneFile = damage.confirmedRecord?.isDelete == false
                suspect(damage.range, isGap: !isOneFile)
            }
        }
        if let first = suspects.first {
            let entries = volume.state.withLock { $0.counts.files }
            guard
                suspects.count >= ScrubPass.batchSize || cursor.isAtEnd
                    || cursor.position - first.lowerBound >= entries * ScrubPass.bytesPerEntry
            else { return progress.position = first.lowerBound }
            try verifySuspects()
        }
        progress.position = min(cursor.position, end)
    }

    private mutating func suspect(_ range: Range<UInt64>, isGap: Bool) {
        if isGap { progress.gapEnd = range.upperBound }
        if let last = suspects.last, last.upperBound == range.lowerBound {
            suspects[suspects.count - 1] = last.lowerBound..<range.upperBound
        } else {
            suspects.append(range)
        }
    }

    /// Returns whether an intact record is consistent with the index.
    ///
    /// If the record is the current version of a live file, this also verifies and counts the file.
    private mutating func accountsFor(_ record: ScannedRecord) throws(NeedleError) -> Bool {
        let header = record.header
        let hasMetaCRC = record.metaCRC == .own
        guard let (generation, entry) = try lookup.locate(header.id, in: volume) else {
            return header.size == 0 && hasMetaCRC
        }
        guard entry.offset == record.offset else {
            if header.size == 0 { return entry.isDeleted || entry.offset > record.offset }
            guard entry.offset > record.offset, !hasMetaCRC else {
                return entry.offset > record.offset
            }
            // This looks like an older version of the file. But without a metadata checksum, it
            // could be another file whose key is corrupt, so compare the cookies. The newer record
            // may lie in a bad sector, which must not end the pass.
            return (try? generation.data.cookie(header.id, entry)) == header.cookie
        }
        guard entry.size == header.size else { return false }
        guard !entry.isDeleted else { return true }
        verifiedFiles? += 1
        if try !verifier.verify(record, entry, from: cursor) {
            findings.add(header.id)
        } else if entry.check == .unknown, record.check != .unknown, record.doubt == nil {
            var entry = entry
            entry.check = record.check
            checked.append((header.id, entry))
        }
        return true
    }

    private mutating func verifySuspects() throws(NeedleError) {
        let ranges = suspects
        let data = verifier.data
        try forEachPage(withSummaries: true) { pass, entries throws(NeedleError) in
            let affected = entries.filter { _, entry in
                !entry.isDeleted
                    && ranges.overlaps(entry.offset..<entry.offset + data.length(size: entry.size))
            }
            for (key, entry) in affected.sorted(by: { $0.entry.offset < $1.entry.offset }) {
                pass.verifiedFiles? += 1
                if try !pass.verifier.verify(key, entry) { pass.findings.add(key) }
            }
        }
        suspects = []
    }

    /// Checks what the scan cannot see: the superblock, missing records and lost tombstones.
    private mutating func finish() throws(NeedleError) {
        try verifier.repairSuperBlock()
        var files = 0
        var deleted = [NeedleKey: UInt64]()
        try forEachPage(withSummaries: false) { pass, entries throws(NeedleError) in
            let written = pass.volume.state.withLock { $0.end }
            for (key, entry) in entries {
                if entry.isDeleted {
                    if entry.offset < pass.progress.gapEnd { deleted[key] = entry.offset }
                } else if entry.offset < pass.end {
                    if !pass.verifier.data.isInBase(entry) { files += 1 }
                } else if entry.offset >= written {
                    try pass.verifyTruncated(key, entry)
                }
            }
            guard deleted.count >= ScrubPass.searchedTombstones else { return }
            try pass.verifier.repairTombstones(of: deleted)
            deleted = [:]
        }
        try verifier.repairTombstones(of: deleted)
        try verifier.repairTable()
        volume.repairSections(isOver: verifier.isOver)
        guard let verifiedFiles, verifiedFiles < files else { return }
        suspects = [verifier.data.baseSize..<end]
        findings = DamageFindings()
        try verifySuspects()
    }

    /// Verifies a file that lies beyond the end of the data file; its summary tells if it has expired.
    private mutating func verifyTruncated(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError)
    {
        let summarized = try volume.summarizedEntry(key).flatMap {
            $0.isSameRecord(as: entry) ? $0 : nil
        }
        if try !verifier.verify(key, summarized ?? entry) { findings.add(key) }
    }

    /// Passes the current index entries to `body` in pages.
    ///
    /// Stops if a compaction replaces the file.
    private mutating func forEachPage(
        withSummaries: Bool, _ body: (inout ScrubPass, [KeyedEntry]) throws(NeedleError) -> Void
    ) throws(NeedleError) {
        let volume = volume
        let data = verifier.data
        func read(_ keys: ClosedRange<NeedleKey>, _ limit: Int) throws(NeedleError) -> [KeyedEntry]
        {
            let (generation, entries) = try volume.repairingIndex { () throws(NeedleError) in
                try volume.page(keys, limit: limit, withSummaries: withSummaries)
            }
            return generation.data === data ? entries : []
        }
        var pages = KeyPages()
        while let entries = try pages.next(read) { try body(&self, entries) }
    }
}

extension [Range<UInt64>] {
    /// Returns whether any of these ascending, disjoint ranges overlaps `other`.
    fileprivate func overlaps(_ other: Range<UInt64>) -> Bool {
        let low = partitionPoint { $0.upperBound > other.lowerBound }
        return low < count && self[low].overlaps(other)
    }
}
