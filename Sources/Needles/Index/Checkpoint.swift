import Bytes
import Model
import Platform

/// Describes which data file an index belongs to and how much of it the index covers.
///
/// It is stored in the same transaction as the entries.
struct Checkpoint: Equatable {
    static let formatVersion: UInt32 = 1
    static let length = 100

    /// Compaction revision of the data file.
    var revision: UInt16 = 0
    /// Every record below this offset is in the index.
    var watermark: UInt64 = 0
    /// Where the last record below the watermark begins; 0 when there is none.
    var lastRecord: UInt64 = 0
    /// The CRC-32C of the last record's header and footer, which detects a replaced data file.
    var fingerprint: UInt32 = 0
    /// Counts at the watermark.
    var counts = Counts()
    /// The index stores this in a row of its own, which may be missing.
    var deleteLog = DeleteLog()
    /// Whether the volume is read-only because of damage in the data file.
    var isDamaged = false
    /// Whether this index contains everything in the volume's SeaweedFS `.idx`, if there is one.
    ///
    /// This applies only to the records below the watermark.
    var isComplete = false
    /// The data file's superblock, which has no checksum of its own, if it is known to be right.
    var superBlock: SuperBlock?

    /// The encoded checkpoint: big-endian fields followed by their CRC-32C.
    var bytes: ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeMultipleIntegers(Checkpoint.formatVersion, UInt32(revision))
        buffer.writeMultipleIntegers(watermark, lastRecord, fingerprint)
        buffer.writeMultipleIntegers(
            counts.files, counts.deletes, counts.deletedBytes, counts.maxKey,
            counts.lastAppend, counts.lastWrite)
        buffer.writeInteger(counts.damagedBytes)
        let flags: UInt8 = (isDamaged ? 1 : 0) | (isComplete ? 2 : 0)
        buffer.writeInteger(
            flags | (counts.wasRebuiltOverGap ? 4 : 0) | (superBlock == nil ? 0 : 8))
        buffer.writeInteger(counts.doubtfulEnd)
        buffer.writeBytes(Array(superBlock?.bytes[1...3] ?? [0, 0, 0]))
        buffer.writeInteger(CRC32C.checksum(buffer.readableBytesSpan))
        return buffer
    }

    init() {}

    /// The checkpoint of a data file whose records end at `watermark`.
    init(
        of data: DataFile, watermark: UInt64, lastRecord: UInt64, counts: Counts,
        deleteLog: DeleteLog
    ) throws(NeedleError) {
        revision = data.superBlock.revision
        self.watermark = watermark
        self.lastRecord = lastRecord
        self.counts = counts
        self.deleteLog = deleteLog
        fingerprint = try Volume.fingerprint(data, record: lastRecord)
        let block = data.superBlock
        if block.isPlain, data.thin == nil, block.ttl.isNone || counts.isTTLConfirmed {
            superBlock = block
        }
    }

    /// Returns whether a data file has the last record, or that record with one byte changed.
    ///
    /// A rebuild would trust the changed record, and forget what the index knows of all others.
    func hasLastRecord(of data: DataFile) throws(NeedleError) -> Bool {
        let found = try Volume.fingerprint(data, record: lastRecord)
        guard found != fingerprint else { return true }
        let length = RecordHeader.length + Record.footerLength(data.version)
        let fault = MetaCRCFault(metaCRC: fingerprint, expected: found, length: length, size: 0)
        return fault?.changedByte != nil
    }

    /// Decodes a checkpoint, or returns `nil` if it is corrupt or has another format version.
    init?(_ bytes: ByteBuffer) {
        var buffer = bytes
        guard buffer.readableBytes == Checkpoint.length,
            let crc = buffer.getInteger(
                at: buffer.readerIndex + Checkpoint.length - 4, as: UInt32.self),
            let covered = buffer.getSlice(at: buffer.readerIndex, length: Checkpoint.length - 4),
            crc == CRC32C.checksum(covered.readableBytesSpan),
            let (format, revision) = buffer.readMultipleIntegers(as: (UInt32, UInt32).self),
            format == Checkpoint.formatVersion,
            let (watermark, last, print) = buffer.readMultipleIntegers(
                as: (UInt64, UInt64, UInt32).self),
            let (files, deletes, deletedBytes, maxKey, lastAppend, lastWrite) =
                buffer.readMultipleIntegers(
                    as: (UInt64, UInt64, UInt64, UInt64, UInt64, UInt64).self),
            let damaged = buffer.readInteger(as: UInt64.self),
            let flags = buffer.readInteger(as: UInt8.self),
            let gapEnd = buffer.readInteger(as: UInt64.self),
            let (replication, count, unit) = buffer.readMultipleIntegers(
                as: (UInt8, UInt8, UInt8).self)
        else { return nil }
        self.revision = UInt16(truncatingIfNeeded: revision)
        self.watermark = watermark
        lastRecord = last
        fingerprint = print
        isDamaged = flags & 1 != 0
        isComplete = flags & 2 != 0
        counts = Counts(
            files: files, deletes: deletes, deletedBytes: deletedBytes, maxKey: maxKey,
            lastAppend: lastAppend, lastWrite: lastWrite, damagedBytes: damaged,
            wasRebuiltOverGap: flags & 4 != 0 && damaged > 0, gapEnd: gapEnd)
        guard flags & 8 != 0 else { return }
        var block = SuperBlock(
            replication: ReplicaPlacement(stored: replication), ttl: TimeToLive(stored: count, unit)
        )
        block.revision = self.revision
        superBlock = block
        counts.isTTLConfirmed = !block.ttl.isNone
    }

    /// Returns the checksum that ends a further row, and ties it to an encoded checkpoint.
    static func checksum(ofRow body: ByteBuffer, for checkpoint: ByteBuffer) -> UInt32 {
        CRC32C.checksum(
            body.readableBytesSpan, continuing: CRC32C.checksum(checkpoint.readableBytesSpan))
    }

    /// Returns such a row without its checksum, or `nil` if that does not match.
    static func body(ofRow row: ByteBuffer, for checkpoint: ByteBuffer) -> ByteBuffer? {
        var rest = row
        guard rest.readableBytes >= 4, let body = rest.readSlice(length: rest.readableBytes - 4),
            rest.readInteger(as: UInt32.self) == checksum(ofRow: body, for: checkpoint)
        else { return nil }
        return body
    }
}

/// A volume's counters, updated for each record.
struct Counts: Equatable {
    /// Append times after this (the year 2262) are treated as corrupt.
    static let latestTime = UInt64(Int64.max)

    /// The number of needles written, including those that were later replaced or deleted.
    var files: UInt64 = 0
    /// Needles replaced or deleted.
    var deletes: UInt64 = 0
    /// The total length of replaced and deleted records, and of the delete records.
    var deletedBytes: UInt64 = 0
    var maxKey: NeedleKey = 0
    /// Largest append time, unix nanoseconds.
    var lastAppend: UInt64 = 0
    /// The time of the last upload, unix nanoseconds; the records of repairs and copies can be newer.
    var lastWrite: UInt64 = 0
    /// The number of damaged or missing bytes that recovery could not attribute to any file.
    var damagedBytes: UInt64 = 0
    /// Whether an index rebuild met a gap (damage of unknown content); see ``Volume/isIncomplete``.
    var wasRebuiltOverGap = false
    /// The end offset of the last gap, or 0 if there is none.
    ///
    /// A gap does not count if an older index showed which records it held.
    var gapEnd: UInt64 = 0
    /// The index stores these in a row of their own, which may be missing.
    var ages = FileAges()
    /// Whether something other than the superblock vouches for its TTL, by which the volume ends.
    var isTTLConfirmed = false

    /// The offset below which a record may have been superseded by one lost in a gap.
    ///
    /// It is 0 once the loss has been accepted or reconciled.
    var doubtfulEnd: UInt64 { wasRebuiltOverGap ? gapEnd : 0 }

    /// Gives a copy the age of its original, whose last upload was in the Unix `second`.
    ///
    /// A volume with a TTL must not be backdated, because it expires by ``lastWrite``.
    mutating func backdate(to second: UInt64) {
        guard second > 0, second < lastWrite / 1_000_000_000 else { return }
        lastWrite = second * 1_000_000_000
        ages.noteWrite(at: second)
    }

    /// Updates the counters for a record that supersedes the entry `old`.
    mutating func count(
        key: NeedleKey, old: IndexEntry?, oldLength: UInt64, ownLength: UInt64, isDelete: Bool,
        appendedAt: UInt64
    ) {
        // Ignore a corrupt, huge time: new append times must exceed `lastAppend`, and could
        // overflow.
        if appendedAt <= Counts.latestTime { lastAppend = max(lastAppend, appendedAt) }
        // A mark is no garbage, since every compaction writes one again.
        if isDelete, key == HistoryMark.key, old == nil { return }
        maxKey = max(maxKey, key)
        if isDelete {
            deletedBytes += ownLength
        } else {
            files += 1
            if appendedAt <= Counts.latestTime { lastWrite = max(lastWrite, appendedAt) }
        }
        if let old, !old.isDeleted {
            deletes += 1
            deletedBytes += oldLength
        }
    }
}
