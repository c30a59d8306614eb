internal import Model
internal import Platform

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
    /// For each key, the offset of its last record with corrupt data but a valid seal.
    ///
    /// The seal is a checksum of the metadata, so the record's key and size can be trusted, and the
    /// record is indexed despite its corrupt data.
    private(set) var sealed: [NeedleKey: UInt64] = [:]
    /// Keys whose last file record was skipped for its broken seal; an index rebuild accepts it.
    private(set) var unsealed: Set<NeedleKey> = []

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
    mutating func run(into builder: inout IndexBuilder) throws(NeedleError) {
        try builder.applyBase()
        var scanner = RecordScanner(data, from: end, to: length)
        while true {
            let start = scanner.position
            let step = try scanner.next()
            switch step {
            case .end: return
            case .record(let record) where record.seal != .broken || start >= indexed && !isExact:
                isAfterUnknownDamage = false
                unsealed.remove(record.header.id)
                if start >= indexed { newer.insert(record.header.id) }
                try builder.apply(
                    record, isDelete: record.header.size == 0 && !record.isMarkedEmpty)
            case .record, .damage:
                if case .record(let record) = step, record.header.size > 0 {
                    unsealed.insert(record.header.id)
                }
                scanner.skip(to: start)
                guard try skipDamage(&scanner, &builder) else { return }
                skipped.all += scanner.position - start
                damageEnd = scanner.position
            }
            end = scanner.position
        }
    }

    /// Advances past damage, or returns `false` if it is an unfinished write at the end of the
    /// file.
    private mutating func skipDamage(
        _ scanner: inout RecordScanner, _ builder: inout IndexBuilder
    ) throws(NeedleError) -> Bool {
        let start = scanner.position
        guard start < indexed else {
            guard !isExact else {
                throw .invalid(
                    "volume \(data.volume): the record at offset \(start), written while the volume "
                        + "was copied, is damaged: copy the volume again")
            }
            guard try scanner.resynchronise(since: RecordScanner.earliestTime) != nil else {
                return false
            }
            skipped.unexplained += scanner.position - start
            return true
        }
        let (named, next) = try bounds(at: start)
        // Index a corrupt record with a valid seal, unless it follows damage of uncertain length. A
        // future index rebuild would skip from that damage to the next intact record, and miss this
        // record. Leaving it unindexed makes `CopyCheck` append it again, where a rebuild finds it.
        if !isAfterUnknownDamage, let frame = try data.frame(at: start), frame.isSealed,
            start + data.length(size: frame.header.size) <= next
        {
            let record = ScannedRecord(
                offset: start, header: frame.header, length: data.length(size: frame.header.size),
                appendedAt: frame.appendedAt, isMarkedEmpty: false)
            try builder.apply(record, isDelete: false)
            sealed[frame.header.id] = start
            scanner.skip(to: record.end)
            return true
        }
        isAfterUnknownDamage = true
        if let named {
            scanner.skip(to: min(named, next))
        } else {
            let since = RecordScanner.earliestTime
            if try scanner.resynchronise(since: since, distance: next - start) == nil {
                scanner.skip(to: next)
            }
            skipped.unexplained += scanner.position - start
        }
        return true
    }

    /// Looks up the record at `offset` in the source's index.
    ///
    /// Returns where the record ends (`nil` if the index has no record there), and where the next
    /// record starts.
    private mutating func bounds(
        at offset: UInt64
    ) throws(NeedleError) -> (end: UInt64?, next: UInt64) {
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
        var (low, high) = (0, places.count)
        while low < high {
            let middle = (low + high) / 2
            if places[middle].lowerBound <= offset { low = middle + 1 } else { high = middle }
        }
        let here = low > 0 && places[low - 1].lowerBound == offset ? places[low - 1] : nil
        let next = low < places.count ? min(places[low].lowerBound, indexed) : indexed
        return (here?.upperBound, next)
    }
}
