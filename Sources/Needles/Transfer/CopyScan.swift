import Model
import Platform

/// Reads a data file that came from another server, and indexes the records that verify.
///
/// The source's index supplies record boundaries. Damage therefore cannot hide the following
/// records, and file content that looks like a record is not indexed.
struct CopyScan {
    /// The size of `window`, the part of the data file whose record boundaries are cached in
    /// memory.
    private static let windowBytes: UInt64 = 64 << 20

    private let data: DataFile
    private let rows: LegacyIndex
    private let length: UInt64
    /// The source's index covers every record that begins below this offset.
    private let indexed: UInt64
    /// Whether the data file must end with a complete record.
    ///
    /// A source server that runs weed guarantees this; SeaweedFS does not.
    private let isExact: Bool
    /// The byte ranges of the indexed records in `window`, in ascending order.
    private var places: [Range<UInt64>] = []
    private var window: Range<UInt64> = 0..<0

    /// Whether the scan has skipped damage of uncertain length since the last intact record.
    private var isAfterUnknownDamage = false

    /// The end offset of the records; any bytes after it are an unfinished write.
    private(set) var end: UInt64
    /// The number of damaged bytes that the scan skipped.
    ///
    /// `unexplained` counts only the bytes that belong to no known record.
    private(set) var skipped: (all: UInt64, unexplained: UInt64) = (0, 0)
    /// The end offset of the last damaged range.
    private(set) var damageEnd: UInt64 = 0
    /// Keys with records that are newer than the source's index.
    private(set) var newer: Set<NeedleKey> = []
    /// For each key, the offset of its last damaged record whose metadata CRC confirms the key.
    ///
    /// The metadata CRC matches, so the record's key and size can be trusted,
    /// and the record is indexed despite the damage.
    private(set) var verified: [NeedleKey: UInt64] = [:]
    /// Keys whose last record only one of this scan and a later index rebuild may accept.
    ///
    /// Each value is the offset of that record.
    private(set) var disputed: [NeedleKey: UInt64] = [:]

    init(_ data: DataFile, length: UInt64, rows: LegacyIndex, indexed: UInt64?) throws(NeedleError)
    {
        self.data = data
        self.rows = rows
        self.length = length
        end = data.firstLocalRecord
        isExact = indexed != nil
        var furthest: UInt64 = 0
        if indexed == nil {
            try rows.forEachRow { (row) throws(NeedleError) in
                furthest = max(furthest, CopyScan.place(of: row, in: data).upperBound)
            }
        }
        self.indexed = min(indexed ?? furthest, length)
    }

    /// Returns the byte range of the record that an `.idx` entry points to.
    ///
    /// The range is empty if the entry has no offset.
    static func place(of row: LegacyIndex.Row, in data: DataFile) -> Range<UInt64> {
        guard row.offset > 0 else { return 0..<0 }
        return row.offset..<row.offset + data.length(size: UInt32(max(row.size, 0)))
    }

    /// Scans the whole file and adds its records to `builder`.
    ///
    /// `summarizes` adds their fingerprints, which saves a new replica from reading them again.
    /// `resumed` is the cursor of an ``IntactPrefix`` that `builder` already has.
    mutating func run(
        into builder: inout IndexBuilder, after resumed: RecordCursor?, summarizes: Bool,
        meter: PassMeter?
    )
        throws(NeedleError)
    {
        meter?.begin(total: data.thin?.localOffset(length) ?? length)
        if resumed == nil { try builder.applyBase(meter: meter) }
        var cursor = resumed ?? RecordCursor(data, from: end, to: length)
        cursor.extend(to: length, in: data)
        meter?.advance(by: cursor.position - end)
        end = cursor.position
        while true {
            let step = try cursor.next { (offset) throws(NeedleError) in try boundaries(at: offset)
            }
            switch step {
            case nil: return
            case .record(let record) where record.doubt == nil || (end >= indexed && !isExact):
                if isAfterUnknownDamage, record.isDelete, record.metaCRC != .own {
                    // A rebuild has no boundaries, and may take a delete without a metadata CRC for
                    // more damage.
                    disputed[record.header.id] = record.offset
                } else {
                    isAfterUnknownDamage = false
                    if !disputed.isEmpty { disputed[record.header.id] = nil }
                }
                if end >= indexed { newer.insert(record.header.id) }
                try Self.index(record, of: cursor, into: &builder, summarizes: summarizes)
            case .record(let record):
                try leaveOut(record.offset..<record.end, record)
            case .damage(let damage):
                // SeaweedFS may be in the middle of a write that its index does not have yet.
                if end >= indexed, !isExact, cursor.isAtEnd { return }
                try add(damage, to: &builder)
            }
            meter?.advance(by: cursor.position - end)
            end = cursor.position
        }
    }

    /// Indexes the intact record that `cursor` has just returned.
    static func index(
        _ record: ScannedRecord, of cursor: borrowing RecordCursor,
        into builder: inout IndexBuilder, summarizes: Bool
    ) throws(NeedleError) {
        try builder.apply(record, summary: summarizes ? summary(of: record, cursor) : nil)
        if let row = cursor.blockRow(of: record) { builder.add(row) }
    }

    private static func summary(of record: ScannedRecord, _ cursor: borrowing RecordCursor)
        -> RecordSummary?
    {
        guard !record.isDelete else { return .tombstone(at: record.appendedAt) }
        return cursor.file(record)?.summary
    }

    /// Indexes a damaged file whose metadata CRC confirms its key, and leaves out all other damage.
    private mutating func add(_ damage: DamagedRange, to builder: inout IndexBuilder)
        throws(NeedleError)
    {
        // After damage of uncertain length, an index rebuild skips to the next intact record, and
        // misses this one. Leaving it out makes `CopyCheck` append it where a rebuild finds it.
        guard let record = damage.confirmedRecord, record.header.size > 0, record.offset < indexed,
            !isAfterUnknownDamage
        else { return try leaveOut(damage.range, damage.record?.indexed) }
        var file = record.indexed
        file.appendedAt = record.verifiedFrame?.appendedAt ?? 0
        try builder.apply(file)
        verified[record.header.id] = record.offset
        disputed[record.header.id] = nil
        skipped.all += record.length
        damageEnd = record.end
    }

    /// Leaves it to the source's index to say what a range held; a rebuild finds `record` there.
    private mutating func leaveOut(_ range: Range<UInt64>, _ record: ScannedRecord?)
        throws(NeedleError)
    {
        guard range.lowerBound < indexed || !isExact else {
            throw .invalid(
                "volume \(data.volume): the record at offset \(range.lowerBound), written while the "
                    + "volume was copied, is damaged: copy the volume again")
        }
        if let record { disputed[record.header.id] = record.offset }
        if try boundaries(at: range.lowerBound)?.recordEnd == nil {
            skipped.unexplained += UInt64(range.count)
        }
        skipped.all += UInt64(range.count)
        damageEnd = range.upperBound
        isAfterUnknownDamage = true
    }

    /// Looks up the records around `offset`; returns `nil` if the source's index ends before it.
    private mutating func boundaries(
        at offset: UInt64
    ) throws(NeedleError) -> RecordCursor.Boundaries? {
        guard offset < indexed else { return nil }
        if !window.contains(offset) {
            let wanted = offset..<offset + CopyScan.windowBytes
            var ends: [UInt64: UInt64] = [:]
            var beyond = indexed
            try rows.forEachRow { [data] (row) throws(NeedleError) in
                if wanted.contains(row.offset) {
                    let end = CopyScan.place(of: row, in: data).upperBound
                    ends[row.offset] = max(ends[row.offset] ?? 0, end)
                } else if row.offset > offset {
                    beyond = min(beyond, row.offset)
                }
            }
            places = ends.map { $0.key..<$0.value } + [beyond..<beyond]
            places.sort { $0.lowerBound < $1.lowerBound }
            window = wanted
        }
        let low = places.partitionPoint { $0.lowerBound > offset }
        let here = low > 0 && places[low - 1].lowerBound == offset ? places[low - 1] : nil
        let next = low < places.count ? min(places[low].lowerBound, indexed) : indexed
        return RecordCursor.Boundaries(recordEnd: here?.upperBound, next: next)
    }
}
