import Bytes
import Model
import Platform
import Locks

/// Reads a part of a data file in order, as verified records and the damage between them.
///
/// This type alone decides what the bytes of a data file mean, so that every reader agrees with an
/// index rebuild. Callers supply what they know from elsewhere, and decide what to do with each
/// step. See `docs/internals/storage.md`, reading a data file.
///
/// A reader can resume at a saved ``position`` until the volume is compacted.
struct RecordCursor: Sendable {
    enum Step {
        case record(ScannedRecord)
        case damage(DamagedRange)

        /// The write or delete, intact or damaged, that an index rebuild takes from this step.
        var indexed: ScannedRecord? {
            switch self {
            case .record(let record): record
            case .damage(let damage): damage.record?.indexed
            }
        }

        /// Returns the record, or throws if it is damaged or its metadata CRC is
        /// broken.
        ///
        /// Use this for records that weed has just written.
        func verifiedRecord(in volume: VolumeID) throws(NeedleError) -> ScannedRecord {
            switch self {
            case .damage(let damage): throw damage.error(in: volume)
            case .record(let record):
                guard record.metaCRC == .broken else { return record }
                throw .damaged(
                    volume, offset: record.offset, expected: "a needle",
                    found: "a header or fields that do not match their metadata CRC")
            }
        }
    }

    /// The end of a data file that no index covers, where a power failure may have torn records.
    struct Unsynced {
        let start: UInt64
        /// Whether weed wrote all of those records, so that each must have a metadata CRC.
        let isOwn: Bool
        /// The latest append time of the records before `start`.
        let lastAppend: UInt64
    }

    /// What an index or an encoding knows about the records at a damaged offset.
    struct Boundaries {
        /// The end of the record that begins at the offset, if one is known.
        var recordEnd: UInt64?
        /// A later offset at which a record begins, so that the damage is no torn write.
        let next: UInt64
    }

    /// The maximum number of records in a batch.
    static let recordsPerBatch = 1024
    /// The number of scanned bytes after which a batch ends.
    static let bytesPerBatch: UInt64 = 64 << 20
    /// The number of records in a row whose unknown padding suggests damage.
    ///
    /// One damaged range can break the metadata CRCs of two neighbours and leave the data of both
    /// intact. A longer run is the padding of another program.
    private static let longestBrokenRun = 2

    private var scanner: RecordScanner
    private let volume: Volume?
    let unsynced: Unsynced?
    /// A range whose records are known to have been synced, so that none of them is torn.
    var synced: Range<UInt64> = 0..<0
    private let emptyFiles: EmptyFiles
    /// The gap after the damaged record that was returned last.
    private var pendingGap: DamagedRange?
    /// Whether the last intact record had a valid metadata CRC, or only damage precedes the
    /// position.
    private var followsMetaCRC = false
    /// The number of intact records with unknown padding since the last known one.
    private var brokenRun = 0
    private var lastAppend: UInt64

    /// Creates a cursor at the offset `start`, or at the first record if `start` is `nil`.
    ///
    /// If `volume` is given, reads fail once the volume is closed, so that a scan cannot delay
    /// shutdown.
    init(
        _ data: DataFile, from start: UInt64? = nil, to end: UInt64, of volume: Volume? = nil,
        unsynced: Unsynced? = nil, emptyFiles: EmptyFiles = EmptyFiles()
    ) {
        scanner = RecordScanner(data, from: start ?? data.superBlock.firstRecord, to: end)
        self.volume = volume
        self.unsynced = unsynced
        self.emptyFiles = emptyFiles
        lastAppend = unsynced?.lastAppend ?? 0
    }

    /// Creates a cursor for a volume whose index ends at `mark`; by default it starts there.
    init(
        _ data: DataFile, from start: UInt64? = nil, to end: UInt64, indexedTo mark: Checkpoint,
        _ paths: VolumePaths, on disk: any Disk
    ) throws(NeedleError) {
        let watermark = mark.watermark
        let emptyFiles =
            watermark < end ? try EmptyFiles(of: data, paths, on: disk, from: watermark) : .init()
        // If SeaweedFS index files exist, another program may have appended since the checkpoint.
        let isOwn = !paths.derived.contains { disk.exists($0) }
        self.init(
            data, from: start ?? watermark, to: end,
            unsynced: Unsynced(start: watermark, isOwn: isOwn, lastAppend: mark.counts.lastAppend),
            emptyFiles: emptyFiles)
    }

    var data: DataFile { scanner.data }
    var end: UInt64 { scanner.end }
    /// The offset of the next record or damaged range.
    var position: UInt64 { scanner.position }
    var isAtEnd: Bool { position >= end }

    private var isUnsynced: Bool {
        position >= (unsynced?.start ?? .max) && !synced.contains(position)
    }
    private var isAtFirstRecord: Bool {
        position == data.firstLocalRecord || position == data.superBlock.firstRecord
    }
    private var expectsMetaCRC: Bool { followsMetaCRC || scanner.rejectsWrongMetaCRCs }

    /// Returns whether weed has written and synced the record at an offset since the last checkpoint.
    private func isOwnAndSynced(_ offset: UInt64) -> Bool {
        synced.contains(offset) && unsynced?.isOwn == true
    }

    /// Returns the next record or damaged range and advances past it, or returns `nil` at the end.
    ///
    /// Blocks. `boundaries` is called with the offset of damage.
    mutating func next(
        boundaries: (UInt64) throws(NeedleError) -> Boundaries? = { _ in nil }
    ) throws(NeedleError) -> Step? {
        if let volume, volume.state.withLock({ $0.isClosed }) { throw .closed(volume.id) }
        if let gap = pendingGap.take() { return pass(gap) }
        scanner.rejectsWrongMetaCRCs = isUnsynced && unsynced?.isOwn == true
        switch try scanner.next() {
        case .end: return nil
        case .record(let record): return .record(interpret(record))
        case .damage(let reason):
            // No earlier record shows whether the first ones had metadata CRCs, so they may have
            // had them.
            if isAtFirstRecord { followsMetaCRC = true }
            var known = try boundaries(position)
            if known == nil, synced.contains(position) {
                known = Boundaries(next: synced.upperBound)
            }
            return pass(try classify(reason, within: known))
        }
    }

    /// Returns the bytes of the last step's record if they are in memory, which saves a second read.
    func bytes(of record: ScannedRecord) -> ByteBuffer? {
        scanner.window.bytes(at: record.offset, count: Int(record.length))
    }

    /// Returns the block checksums of the last step's record, if it is large and intact.
    func blockRow(of record: ScannedRecord) -> BlockRow? {
        guard record.dataLength > BlockRow.wholeFileBytes,
            scanner.longChecksums.checksum == record.dataChecksum
        else { return nil }
        return BlockRow(
            key: record.header.id, size: record.header.size, appendedAt: record.appendedAt,
            scanner.longChecksums)
    }

    /// Returns the unverified header at the position, unless the last step has left a gap there.
    mutating func peek() throws(NeedleError) -> RecordHeader? {
        guard pendingGap == nil, let index = try scanner.load(position, RecordHeader.length) else {
            return nil
        }
        return RecordHeader(scanner.window.buffer, at: index)
    }

    /// Passes a record whose metadata the caller has verified, without reading its data.
    mutating func skip(_ needle: StoredNeedle) {
        followsMetaCRC = needle.hasMetaCRC
        scanner.skip(to: position + data.length(size: needle.recordSize))
        limitReadAhead()
    }

    /// Makes the next read short, because the next record may be skipped.
    mutating func limitReadAhead() { scanner.window.limitReadAhead() }

    /// Continues in another view of the same file, up to a later end.
    mutating func extend(to end: UInt64, in data: DataFile) {
        scanner = RecordScanner(data, from: position, to: end)
    }

    /// Describes the last step's intact file, if its fields are in memory and above suspicion.
    func file(_ record: ScannedRecord) -> (summary: RecordSummary, fields: FieldLayout)? {
        let size = Int(record.header.size)
        let length = record.dataLength
        let start = record.offset + UInt64(RecordHeader.length) + 4 + length
        guard data.version >= 2, size > Record.emptyFileSize, length > 0, record.fault == nil,
            let index = scanner.window.index(of: start, count: Int(record.end - start))
        else { return nil }
        let bytes = scanner.window.buffer.readableBytesSpan
        let rest = bytes.extracting(index..<index + size - 4 - Int(length))
        guard let fields = FieldLayout(rest) else { return nil }
        return (data.summary(of: record, dataLength: length, fields, in: rest), fields)
    }

    /// Returns the next step in the base of a thin replica, which more records always follow.
    mutating func nextInBase() throws(NeedleError) -> Step? {
        try next { [end] _ in Boundaries(next: end) }
    }

    /// Advances by one step without verifying the data of files; returns it if it is a delete.
    mutating func nextIfDelete() throws(NeedleError) -> ScannedRecord? {
        guard case .record(let record) = try nextUnlessFile(), record.isDelete else { return nil }
        return record
    }

    /// Advances by one step, and returns it unless it is a file, whose data is then not verified.
    mutating func nextUnlessFile() throws(NeedleError) -> Step? {
        if pendingGap == nil, try scanner.skipFile() { return nil }
        return try next()
    }

    /// Reads the last damage again, and continues after its record if a writer has completed it.
    mutating func retry(_ damage: DamagedRange) throws(NeedleError) -> ScannedRecord? {
        let length = try disk { () throws(DiskError) in try data.file.length() }
        let isStrict = scanner.rejectsWrongMetaCRCs
        var fresh = RecordScanner(
            data, from: damage.range.lowerBound, to: length, rejectsWrongMetaCRCs: isStrict)
        guard case .record(let record) = try fresh.next() else { return nil }
        scanner = RecordScanner(data, from: record.end, to: end, rejectsWrongMetaCRCs: isStrict)
        pendingGap = nil
        return interpret(record)
    }

    /// Passes the next records and damaged ranges to `keep`, and returns its non-`nil` results.
    ///
    /// The batch ends after `count` results, after `bytes` scanned bytes, or at the end of the
    /// range.
    mutating func batch<Element>(
        count: Int = RecordCursor.recordsPerBatch, bytes: UInt64 = RecordCursor.bytesPerBatch,
        _ keep: (Step) throws(NeedleError) -> Element?
    ) throws(NeedleError) -> [Element] {
        let start = position
        var kept: [Element] = []
        while kept.count < count, position - start < bytes, let step = try next() {
            if let element = try keep(step) { kept.append(element) }
        }
        return kept
    }

    private mutating func pass(_ damage: DamagedRange) -> Step {
        scanner.skip(to: damage.range.upperBound)
        return .damage(damage)
    }

    /// Adds what an intact record does not show by itself.
    private mutating func interpret(_ scanned: ScannedRecord) -> ScannedRecord {
        var record = scanned
        // The last record may lack its padding, and then it has no metadata CRC to say what it is.
        if record.isDelete, record.metaCRC != .own || record.end > end {
            record.isDelete = !emptyFiles.contains(record.offset)
        }
        let isKnown = record.metaCRC != .broken || record.hasZeroPadding
        // No master assigns the key 0, so other padding does not explain that.
        let isLong = Record.padding(size: record.header.size, version: data.version) >= 4
        if isOwnAndSynced(record.offset), record.metaCRC == .broken, data.version == 3,
            !isLong || record.fault?.isInMetaCRC == false
        {
            record.isChanged = true
            record.check = record.check.spoiled
            let mayBeKey = isLong || (try? data.mayHaveChangedKey(record)) != false
            record.doubt = mayBeKey ? .key : .metadata
        } else if expectsMetaCRC || record.header.id == 0, record.fault?.isInMetaCRC == false {
            record.doubt = .key
        } else if !isKnown, brokenRun < Self.longestBrokenRun {
            record.doubt = .metadata
        }
        followsMetaCRC = record.metaCRC == .own
        // A few bytes of other padding often look like SeaweedFS's by chance.
        if !isKnown { brokenRun += 1 } else if followsMetaCRC || isLong { brokenRun = 0 }
        if record.appendedAt <= Counts.latestTime {
            lastAppend = max(lastAppend, record.appendedAt)
        }
        return record
    }

    /// Decides what the invalid bytes at the position are, and where they end.
    private mutating func classify(
        _ reason: String, within known: Boundaries?
    ) throws(NeedleError) -> DamagedRange {
        let start = position
        var damage = DamagedRange(range: start..<end, reason: reason, kind: .gap)
        if known == nil, try data.isZero(from: start, to: end) {
            damage.kind = .zeros
            return damage
        }
        var record = try identify(within: known)
        var mayBeTorn: Bool?
        if let found = record {
            let isTorn =
                isUnsynced || found.evidence != .metaCRC ? try scanner.mayBeTorn(found) : false
            if !isTorn, found.evidence != .header {
                _ = scanner.takeTorn(before: start)
                damage.range = start..<found.end
                damage.kind = .record(found)
                return damage
            }
            // A torn record was never synced, so the previous version is the acknowledged one.
            if isTorn, isUnsynced {
                record = nil
                damage.beginsWithTornRecord = true
            }
            mayBeTorn = isTorn
        }
        let next = try nextRecordOffset(within: known)
        damage.tornWithIntactData = scanner.takeTorn(before: next ?? end)
        guard let next else {
            if mayBeTorn == nil { mayBeTorn = try scanner.mayBeTornFragment() }
            if mayBeTorn == true { damage.kind = .torn(isCutShort: try scanner.isCutShort()) }
            return damage
        }
        damage.range = start..<next
        // Weak evidence is enough for a record that ends before the next one begins.
        guard let record, record.end <= next else { return damage }
        damage.range = start..<record.end
        damage.kind = .record(record)
        if record.end < next {
            pendingGap = DamagedRange(range: record.end..<next, reason: "more damage", kind: .gap)
        }
        return damage
    }

    /// Reconstructs the damaged record at the position, unless the result contradicts `known`.
    private mutating func identify(within known: Boundaries?) throws(NeedleError) -> DamagedRecord?
    {
        guard var record = try scanner.identify(), record.end <= (known?.next ?? .max),
            record.isKeyConfirmed || known?.recordEnd == nil || record.end == known?.recordEnd
        else { return nil }
        if !record.isKeyConfirmed, emptyFiles.contains(position) { record.isDelete = false }
        if !expectsMetaCRC { record.isKeyInDoubt = false }
        return record
    }

    /// Returns where reading continues after damage of unknown length, or `nil` if nothing follows.
    private mutating func nextRecordOffset(within known: Boundaries?) throws(NeedleError) -> UInt64?
    {
        if let known, let recordEnd = known.recordEnd { return min(recordEnd, known.next) }
        // Unsynced records are in append order, so an older one must be the content of a stored
        // file. Elsewhere times do not help, because compaction orders records by key.
        let isOrdered = isUnsynced && (unsynced?.start ?? 0) > data.superBlock.firstRecord
        let since = isOrdered ? lastAppend : RecordScanner.earliestTime
        let distance = (known?.next ?? end) - position
        return try RecordSearch.offset(after: &scanner, since: since, distance: distance)
            ?? known?.next
    }
}
