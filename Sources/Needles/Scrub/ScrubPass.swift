internal import Model
internal import Synchronization

/// Reads one data file from the disk, in order, and updates ``Volume/damagedKeys``.
///
/// Bytes that are not an intact record which the index accounts for are *suspect*. The index then names the files
/// that lie there, and each of them is verified by itself. Records that are appended meanwhile are left out.
struct ScrubPass {
    /// Where a pass can be resumed.
    struct Progress: Equatable {
        /// The compaction revision of the data file.
        var revision: UInt16
        /// Everything below is done.
        var position: UInt64
        /// Where the last damage ends that may hide a tombstone; 0 without any.
        var gapEnd: UInt64 = 0
        /// When the pass began, in unix seconds.
        var began: UInt64
    }

    /// Suspect ranges that wait for a pass over the index, and entries in one page of it.
    private static let batchSize = 4096
    /// Bytes that are read between two such passes, for each entry of the index.
    private static let bytesPerEntry: UInt64 = 256
    /// Deleted files whose tombstones are looked for in one scan.
    private static let searchedTombstones = 1 << 20

    let volume: Volume
    private let verifier: DiskVerifier
    private let end: UInt64
    private var cursor: RecordCursor
    private var suspects: [Range<UInt64>] = []
    /// The live files that were verified; `nil` for a pass that was resumed.
    private var verifiedFiles: Int?
    private(set) var progress: Progress
    /// The damaged files that it has found, listed or not.
    private(set) var damagedFiles = 0

    /// Resumes at `saved` if that belongs to this data file; reading fails once the volume closes or `isStopped` holds.
    init(
        _ volume: Volume, from saved: Progress? = nil, pacer: Pacer,
        isStopped: @escaping @Sendable () -> Bool = { false }
    ) {
        self.volume = volume
        let (data, end) = volume.state.withLock { ($0.generation.data, $0.end) }
        self.end = end
        verifier = DiskVerifier(volume, data, end: end, pacer: pacer, isStopped: isStopped)
        let (revision, first) = (data.superBlock.revision, data.superBlock.firstRecord)
        if let saved, saved.revision == revision, saved.position >= first, saved.position <= end,
            saved.position % 8 == 0
        {
            progress = saved
        } else {
            progress = Progress(revision: revision, position: first, began: volume.wallSeconds)
            verifiedFiles = 0
        }
        cursor = RecordCursor(verifier.view, from: progress.position, to: end, of: volume)
    }

    /// Whether a compaction has replaced the file, so that what was read says nothing about the volume.
    var isOutdated: Bool { volume.state.withLock { $0.generation.data !== verifier.data } }

    /// Reads about so many bytes; returns whether that completed the pass.
    ///
    /// Blocks.
    mutating func advance(bytes: UInt64) throws(NeedleError) -> Bool {
        do throws(NeedleError) {
            try scan(bytes)
            guard cursor.isAtEnd, !isOutdated else { return false }
            try finish()
        } catch {
            if verifier.isOver() { throw .closed(volume.id) }
            // its index was closed
            if isOutdated { return false }
            throw error
        }
        guard !isOutdated else { return false }
        volume.scrubState.withLock { [began = progress.began] in
            ($0.completed, $0.progress) = (max(began, $0.completed ?? 0), nil)
        }
        return true
    }

    private mutating func scan(_ bytes: UInt64) throws(NeedleError) {
        let start = cursor.position
        while cursor.position - start < bytes, suspects.count < ScrubPass.batchSize,
            let step = try cursor.next()
        {
            switch step {
            case .record(let record):
                if try !accountsFor(record) { suspect(record.offset..<record.end, isGap: true) }
            case .damage(let damage):
                let isOneFile = if case .sealed = damage.kind { true } else { false }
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

    /// Whether the index knows an intact record as a file, an earlier version or a tombstone; verifies a file.
    private mutating func accountsFor(_ record: ScannedRecord) throws(NeedleError) -> Bool {
        let (header, isSealed) = (record.header, record.seal == .own)
        guard let (generation, entry) = try volume.locateRepairing(header.id) else {
            return header.size == 0 && isSealed
        }
        guard entry.offset == record.offset else {
            if header.size == 0 { return entry.isDeleted || entry.offset > record.offset }
            guard entry.offset > record.offset, !isSealed else {
                return entry.offset > record.offset
            }
            // without a seal this may be another file, whose key is damaged
            return try generation.data.cookie(header.id, entry) == header.cookie
        }
        guard entry.size == header.size else { return false }
        guard !entry.isDeleted else { return true }
        verifiedFiles? += 1
        if try !verifier.verify(record, entry) { damagedFiles += 1 }
        return true
    }

    private mutating func verifySuspects() throws(NeedleError) {
        let (ranges, data) = (suspects, verifier.data)
        try forEachPage { pass, entries throws(NeedleError) in
            let affected = entries.filter { _, entry in
                !entry.isDeleted
                    && ranges.overlaps(entry.offset..<entry.offset + data.length(size: entry.size))
            }
            for (key, entry) in affected.sorted(by: { $0.entry.offset < $1.entry.offset }) {
                pass.verifiedFiles? += 1
                if try !pass.verifier.verify(key, entry) { pass.damagedFiles += 1 }
            }
        }
        suspects = []
    }

    /// Looks for what no scan can come across: files that the index has and the data file lacks, and lost tombstones.
    private mutating func finish() throws(NeedleError) {
        try verifier.repairSuperBlock()
        var (files, deleted) = (0, [NeedleKey: UInt64]())
        try forEachPage { pass, entries throws(NeedleError) in
            let written = pass.volume.state.withLock { $0.end }
            for (key, entry) in entries {
                if entry.isDeleted {
                    if entry.offset < pass.progress.gapEnd { deleted[key] = entry.offset }
                } else if entry.offset < pass.end {
                    files += 1
                } else if entry.offset >= written, try !pass.verifier.verify(key, entry) {
                    pass.damagedFiles += 1
                }
            }
            guard deleted.count >= ScrubPass.searchedTombstones else { return }
            try pass.verifier.repairTombstones(of: deleted)
            deleted = [:]
        }
        try verifier.repairTombstones(of: deleted)
        guard let verifiedFiles, verifiedFiles < files else { return }
        (suspects, damagedFiles) = ([0..<end], 0)
        try verifySuspects()
    }

    /// Hands the newest entries to `body`, unless a compaction intervenes.
    private mutating func forEachPage(
        _ body: (inout ScrubPass, [KeyedEntry]) throws(NeedleError) -> Void
    ) throws(NeedleError) {
        var next: NeedleKey? = 0
        while let first = next {
            let (generation, entries) = try volume.repairingIndex {
                [volume] () throws(NeedleError) in
                try volume.summarizedPage(first...NeedleKey.max, limit: ScrubPass.batchSize)
            }
            guard generation.data === verifier.data else { return }
            try body(&self, entries)
            next = entries.last.flatMap {
                entries.count < ScrubPass.batchSize || $0.key == .max ? nil : $0.key + 1
            }
        }
    }
}

extension [Range<UInt64>] {
    /// Whether one of these ranges, which are ascending and disjoint, overlaps another one.
    fileprivate func overlaps(_ other: Range<UInt64>) -> Bool {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle].upperBound <= other.lowerBound {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low < count && self[low].overlaps(other)
    }
}
