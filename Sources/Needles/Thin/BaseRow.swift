import Bytes
import Model
import Platform

/// What a thin replica knows about one file of its base without reading it.
struct BaseRow: Equatable {
    static let length = 48
    /// The place of the big-endian key within a row.
    static let keyBytes = 4..<12
    private static let manifestFlag: UInt64 = 1 << 63
    private static let emptyFlag: UInt64 = 1 << 62
    private static let deletedFlag: UInt64 = 1 << 61

    var header: RecordHeader
    var offset: UInt64
    var summary = RecordSummary(fingerprint: KeyState.unknownFingerprint, appendTime: 0)
    /// The last Unix second in which the file is served, or 0 if it does not expire.
    var expiry: UInt64 = 0
    var isChunkManifest = false
    var isEmpty = false
    /// Whether a tombstone follows in the base, so that the row serves only an undelete.
    var isDeleted = false

    /// Creates the row of a record that was damaged before it was encoded.
    ///
    /// Such a row matches no file. It makes a rebase override the record, which would otherwise
    /// be a file of the plain data file.
    init(damaged header: RecordHeader, at offset: UInt64) {
        self.header = header
        self.offset = offset
    }

    init(_ needle: StoredNeedle, _ entry: IndexEntry, _ summary: RecordSummary) {
        self.init(damaged: RecordHeader(buffer: needle.id, size: entry.size), at: entry.offset)
        header.cookie = needle.cookie
        self.summary = summary
        expiry = needle.lastSecond ?? 0
        isChunkManifest = needle.isChunkManifest
        isEmpty = needle.recordSize == 0
    }

    /// Creates the row of a scanned file that is not empty.
    init(_ record: ScannedRecord, _ summary: RecordSummary, _ fields: FieldLayout) {
        self.init(damaged: record.header, at: record.offset)
        self.summary = summary
        expiry =
            Lifetime(
                ttl: fields.ttl, lastModified: fields.lastModified, flags: fields.flags,
                appendedAt: record.appendedAt)?.lastSecond ?? 0
        isChunkManifest = fields.flags.contains(.chunkManifest)
    }

    /// Decodes the row at `index`; returns `nil` if it cannot belong to a base of `baseSize`.
    init?(_ buffer: borrowing ByteBuffer, at index: Int, baseSize: UInt64) {
        guard let header = RecordHeader(buffer, at: index), header.isPlausible,
            let offset = buffer.getInteger(at: index + 16, as: UInt64.self),
            let fingerprint = buffer.getInteger(at: index + 24, as: UInt64.self),
            let appendTime = buffer.getInteger(at: index + 32, as: UInt64.self),
            let word = buffer.getInteger(at: index + 40, as: UInt64.self)
        else { return nil }
        self.init(damaged: header, at: offset)
        guard offset > 0, offset % 8 == 0, offset < baseSize, recordLength <= baseSize - offset,
            appendTime <= Counts.latestTime
        else { return nil }
        summary = RecordSummary(fingerprint: fingerprint, appendTime: appendTime)
        expiry = word & (Self.deletedFlag - 1)
        isChunkManifest = word & Self.manifestFlag != 0
        isEmpty = word & Self.emptyFlag != 0
        isDeleted = word & Self.deletedFlag != 0
    }

    func write(to buffer: inout ByteBuffer) {
        buffer.writeInteger(header.cookie)
        buffer.writeInteger(key)
        buffer.writeInteger(header.size)
        buffer.writeInteger(offset)
        buffer.writeInteger(summary.fingerprint)
        buffer.writeInteger(summary.appendTime)
        buffer.writeInteger(
            expiry | (isChunkManifest ? Self.manifestFlag : 0) | (isEmpty ? Self.emptyFlag : 0)
                | (isDeleted ? Self.deletedFlag : 0))
    }

    var key: NeedleKey { header.id }
    var isDamaged: Bool { summary.fingerprint == KeyState.unknownFingerprint }
    /// The cookie, unless it may have been lost with a damaged record.
    var knownCookie: UInt32? { isDamaged ? nil : header.knownCookie }
    var recordLength: UInt64 { Record.length(size: header.size, version: 3) }

    var record: ScannedRecord {
        ScannedRecord(
            offset: offset, header: header, length: recordLength, appendedAt: summary.appendTime,
            lifetime: Lifetime(self))
    }

    func isExpired(at second: UInt64) -> Bool { expiry > 0 && second > expiry }

    /// Returns whether the file has certainly expired, so that it may be destroyed.
    func isDisposable(at time: TrustedTime) -> Bool {
        expiry > 0 && time.isOver(lastSecond: expiry, lifetime: nil)
    }
}
