import Model

/// A delete without effect that ends each commit of a ``BlobStore``, so that recovery keeps whole ones.
///
/// A mark also says what had been synced, so that the data file alone tells damage from a torn
/// write. It has the key of a ``HistoryMark``; see `docs/internals/format.md`.
enum CommitMark: UInt32 {
    case plain = 1
    /// All records up to the previous mark were synced before this commit was written.
    case afterSync = 2
    /// All records before this mark were synced before it could be found.
    case seal = 3

    private static let offsetBits: UInt32 = 30

    /// Returns the cookie, which has the mark's offset, so that no stored value can pass for a mark.
    func cookie(at offset: UInt64) -> UInt32 {
        rawValue << Self.offsetBits | UInt32(offset / 8 % (1 << UInt64(Self.offsetBits)))
    }

    private static func of(_ record: ScannedRecord) -> CommitMark? {
        guard record.isDelete, record.header.id == HistoryMark.key,
            let mark = CommitMark(rawValue: record.header.cookie >> offsetBits)
        else { return nil }
        return mark.cookie(at: record.offset) == record.header.cookie ? mark : nil
    }

    /// Returns where the commits end that were synced, or that follow those without a torn record.
    ///
    /// The result exceeds `length` if a compaction's file or a copy has lost its end.
    static func end(ofCommitsIn data: DataFile, syncedTo known: UInt64, length: UInt64)
        throws(NeedleError) -> UInt64
    {
        let start = max(known, data.superBlock.firstRecord)
        // Such a file is synced as a whole, and its first mark is its seal.
        var awaitsSeal = data.superBlock.revision > 0 && start == data.superBlock.firstRecord
        guard start < length || awaitsSeal else { return length }
        var kept = start
        var previousMark = start
        var lastFault: UInt64 = 0
        let markLength = data.length(size: 0)
        var hasDamagedSeal = false
        var cursor = RecordCursor(
            data, from: start, to: length, unsynced: .init(start: start, isOwn: true, lastAppend: 0)
        )
        while case let offset = cursor.position, let step = try cursor.next() {
            guard case .record(let record) = step, record.metaCRC == .own, record.end <= length
            else {
                lastFault = offset
                hasDamagedSeal =
                    offset + markLength == length && step.indexed?.header.id == HistoryMark.key
                continue
            }
            guard let mark = of(record) else { continue }
            if mark == .afterSync { kept = max(kept, previousMark) }
            if exchange(&awaitsSeal, with: false) || mark == .seal || lastFault < kept {
                kept = record.end
            }
            previousMark = record.end
        }
        guard awaitsSeal else { return kept }
        return hasDamagedSeal ? length : (length + 7) / 8 * 8 + markLength
    }
}
