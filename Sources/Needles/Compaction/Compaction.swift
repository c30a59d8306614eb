internal import Bytes
internal import Model
internal import Platform

/// The state of a running compaction.
final class CompactionProgress: @unchecked Sendable {
    // `@unchecked`: accessed only by the volume's single compaction, or by the commit thread while
    // the compaction waits for it.
    let source: Volume.Generation
    let target: Volume.Generation
    var copier: CompactionCopier
    /// Records below this offset of the source have been copied.
    var copied: UInt64
    /// Whether the compacted file has replaced the data file.
    var isSwitched = false

    init(
        source: Volume.Generation, target: Volume.Generation, copier: CompactionCopier,
        copied: UInt64
    ) {
        self.source = source
        self.target = target
        self.copier = copier
        self.copied = copied
    }
}

/// Copies records from one data file to another and indexes them.
///
/// Not thread-safe.
struct CompactionCopier {
    /// The size of the write buffer.
    static let piece = 1 << 20
    /// The number of bytes after which writeback is started, to keep the final sync short.
    static let writeback: UInt64 = 8 << 20

    let source: DataFile
    let target: DataFile
    var builder: IndexBuilder
    private(set) var end: UInt64
    private var buffer = ByteBuffer()
    private var bufferStart: UInt64
    private var writebackStart: UInt64
    /// The number of needles that failed verification but were copied anyway.
    private(set) var damagedNeedles = 0
    /// The damaged needles with their new offsets, limited to ``Volume/listedDamagedFiles``
    /// entries.
    private var damagedFiles: [NeedleKey: Recovery.DamagedFile] = [:]
    /// Whether the last record so far is damaged.
    private var endsDamaged = false
    private var pacer: Pacer
    private let isOver: @Sendable () -> Bool
    /// Returns a key's summary (fingerprint and append time) from the source's index.
    ///
    /// The summary is valid even if the record is damaged. If the key was overwritten during the
    /// compaction, it describes the newer record, which is copied later.
    private let summaries: @Sendable (NeedleKey) -> RecordSummary?
    /// Returns whether a source needle matches the summary stored for its index entry.
    var matchesIndex: @Sendable (StoredNeedle, IndexEntry) -> Bool = { _, _ in true }

    init(
        source: DataFile, target: DataFile, index: NeedleIndex, pacer: Pacer,
        summaries: @escaping @Sendable (NeedleKey) -> RecordSummary?,
        isOver: @escaping @Sendable () -> Bool
    ) {
        self.source = source
        self.target = target
        builder = IndexBuilder(index: index, data: target, from: nil)
        end = target.superBlock.firstRecord
        bufferStart = end
        writebackStart = end
        self.pacer = pacer
        self.isOver = isOver
        self.summaries = summaries
    }

    /// Copies the newest record of a live needle, unless it has expired.
    mutating func copyLive(
        _ key: NeedleKey, _ entry: IndexEntry, now: UInt64
    ) throws(NeedleError) {
        let length = source.length(size: entry.size)
        var time: UInt64 = 0
        var isDamaged = false
        do throws(NeedleError) {
            let needle = try source.read(key, entry)
            // Verify the append time, by the record's metadata checksum (seal) or by the index. A
            // corrupt time could expire the needle, or push later append times into the future.
            guard needle.isSealed || matchesIndex(needle, entry) else {
                throw .damaged(
                    source.volume, offset: entry.offset, expected: "needle \(hex(key))",
                    found: Volume.fingerprintFault)
            }
            if needle.isExpired(at: now) { return }
            time = needle.appendedAtNanoseconds
            if needle.hasZeroedCookie { try noteDamage(key, entry, SealFault.text) }
        } catch {
            // Keep damaged bytes, because dropping them would rule out any recovery.
            guard case .damaged(_, _, let expected, let found) = error else { throw error }
            try noteDamage(key, entry, "\(found) instead of \(expected)")
            damagedNeedles += 1
            isDamaged = true
        }
        pacer.pay(Int(length), unless: isOver)
        endsDamaged = isDamaged
        if isDamaged {
            guard let frame = try source.sealedFrame(of: key, entry) else {
                try flush()
                let record = try target.appendEnvelope(
                    for: key, entry, in: source, at: end, time: now * 1_000_000_000)
                (end, bufferStart) = (record.end, record.end)
                return try builder.apply(record, isDelete: false, summary: summaries(key))
            }
            time = frame.appendedAt
        }
        try append(key, entry.size, from: entry.offset, length: length, time: time, isDelete: false)
    }

    /// Notes that the record which is copied next is damaged.
    private mutating func noteDamage(
        _ key: NeedleKey, _ entry: IndexEntry, _ found: String
    ) throws(NeedleError) {
        guard damagedFiles.count < Volume.listedDamagedFiles else { return }
        damagedFiles[key] = Recovery.DamagedFile(
            cookie: try source.cookie(key, entry), offset: end, found: found)
    }

    /// The damaged files of the copy that were not overwritten or deleted later.
    func stillDamaged() throws(NeedleError) -> [NeedleKey: Recovery.DamagedFile] {
        try builder.current(damagedFiles)
    }

    /// Adds summaries to the new index if the volume began to keep them during the compaction.
    mutating func catchUpSummaries() throws(NeedleError) {
        if builder.digest == nil { try builder.summarizeAll(from: summaries) }
    }

    /// Copies the record at `offset` if it is an envelope that stands in for a lost file.
    ///
    /// - Returns: `false` if it is another kind of record.
    mutating func copyLost(_ frame: RecordFrame, at offset: UInt64) throws(NeedleError) -> Bool {
        guard try source.lostFingerprint(in: frame) != nil else { return false }
        let (key, size) = (frame.header.id, frame.header.size)
        let length = source.length(size: size)
        try noteDamage(key, IndexEntry(offset: offset, size: size), Recovery.DamagedFile.lost)
        try append(key, size, from: offset, length: length, time: frame.appendedAt, isDelete: false)
        return true
    }

    /// Flushes the copied live needles; `now` is in Unix seconds.
    ///
    /// If the last record is damaged, a tombstone for an unused key is appended, so that recovery
    /// does not truncate the damaged record as a torn write.
    mutating func finishLive(now: UInt64) throws(NeedleError) {
        try flush()
        guard endsDamaged else { return }
        end = try builder.appendTerminator(at: end, time: now * 1_000_000_000)
        bufferStart = end
    }

    /// Copies a record that was appended while the compaction ran.
    ///
    /// This is not rate-limited, because any backlog must finally be copied while writes are
    /// paused.
    mutating func copyAppended(_ record: ScannedRecord) throws(NeedleError) {
        let isDelete = record.header.size == 0 && !record.isMarkedEmpty
        // Skip the delete of a needle that was not copied.
        if isDelete, try builder.entry(record.header.id) == nil { return }
        try append(
            record.header.id, record.header.size, from: record.offset, length: record.length,
            time: record.appendedAt, isDelete: isDelete)
    }

    private mutating func append(
        _ key: NeedleKey, _ size: UInt32, from offset: UInt64, length: UInt64, time: UInt64,
        isDelete: Bool
    ) throws(NeedleError) {
        let place = end
        if length > UInt64(CompactionCopier.piece) {
            try flush()
            try disk { () throws(DiskError) in
                // If the record is truncated, its missing part stays zero.
                let there = try source.file.length()
                let whole = min(length, there - min(offset, there))
                try target.file.copy(from: source.file, at: offset, to: place, length: whole)
            }
            bufferStart = place + length
        } else {
            let before = buffer.readableBytes
            try readAppending(&buffer, source.file, at: offset, count: Int(length))
            // The last record of a data file may lack its padding.
            let missing = Int(length) - (buffer.readableBytes - before)
            if missing > 0 { buffer.writeRepeatingByte(0, count: missing) }
            if size == 0, !isDelete { markEmpty(recordAt: before) }
        }
        end = place + length
        let header = RecordHeader(buffer: key, size: size)
        try builder.apply(
            ScannedRecord(
                offset: place, header: header, length: length, appendedAt: time,
                isMarkedEmpty: size == 0 && !isDelete),
            isDelete: isDelete, summary: summaries(key))
        if buffer.readableBytes >= CompactionCopier.piece { try flush() }
    }

    /// Adds a seal to an empty file written by SeaweedFS, to distinguish it from a delete.
    private mutating func markEmpty(recordAt index: Int) {
        let start = buffer.readerIndex + index
        let length = RecordHeader.length + Record.footerLength(target.version)
        guard let covered = buffer.getSlice(at: start, length: length) else { return }
        let crc = CRC32C.checksum(covered.readableBytesSpan)
        buffer.setInteger(Record.seal(crc: crc, isDelete: false, room: 4), at: start + length)
    }

    /// Writes the buffered records.
    mutating func flush() throws(NeedleError) {
        guard buffer.readableBytes > 0 else { return }
        let start = bufferStart
        try disk { () throws(DiskError) in
            try target.file.write(buffer.readableBytesSpan, at: start)
        }
        bufferStart += UInt64(buffer.readableBytes)
        buffer.clear()
        if bufferStart - writebackStart >= CompactionCopier.writeback {
            target.file.startWriteback(at: writebackStart, length: bufferStart - writebackStart)
            writebackStart = bufferStart
        }
    }
}

extension RecordHeader {
    /// Creates a header with cookie 0, for callers that need only key and size.
    init(buffer key: NeedleKey, size: UInt32) {
        cookie = 0
        id = key
        self.size = size
    }
}
