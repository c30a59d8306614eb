import Bytes
import LMDB
import Model
import Platform
import Synchronization

/// Makes the table of a base by reading all its records.
///
/// No index takes part, so a row can only describe what the base really holds. A temporary
/// database sorts the rows, which keeps the memory bounded.
struct TableScan {
    /// The rules that choose the rows.
    ///
    /// A repair must reproduce a table exactly, so all rules by which tables were stored stay available.
    enum Rules: CaseIterable {
        case current
        /// There are no rows for deleted files.
        case withoutDeleted
        /// Unknown padding counts as damage too, and there are no rows for damaged records that
        /// follow damage without a valid metadata CRC.
        case strictPadding
    }

    /// Numbers the temporary directories, because a scrub and a rebase may scan at the same time.
    private static let scans = Atomic(0)

    private var header: ThinHeader
    private let data: DataFile
    private let sorter: NeedleIndex
    private let rules: Rules
    private var isAfterUnsealedDamage = false
    /// The changes that `sorter` lacks, in file order; a delete has no row.
    private var pending: [(key: NeedleKey, row: BaseRow?)] = []

    /// Returns the table in a nameless file.
    ///
    /// Blocks. `pace` gets the length of each record, and throws to cancel the scan.
    static func run(
        _ base: BaseReader, _ superBlock: SuperBlock, paths: VolumePaths, on target: any Disk,
        rules: Rules = .current, pace: (UInt64) throws(NeedleError) -> Void
    ) throws(NeedleError) -> BaseTable {
        let number = scans.add(1, ordering: .relaxed).newValue
        let folder =
            "\(paths.indexDirectory)/\(paths.name).table-\(number)\(VolumePaths.incomingSuffix)"
        let file = try disk { () throws(DiskError) in
            try PosixDisk().remove(folder)
            return try target.openNameless(in: paths.directory)
        }
        try VolumeStore.makeDirectories(folder)
        defer { try? PosixDisk().remove(folder) }
        let header = ThinHeader(superBlock, volume: base.volume, encoding: base.encoding)
        var scan = TableScan(
            header, DataFile(header, local: file, base: base.strict(readsAhead: true)),
            try NeedleIndex(volume: base.volume, path: folder + "/rows"), rules)
        defer { scan.sorter.close() }
        var cursor = RecordCursor(scan.data, to: base.encoding.baseSize)
        while case let start = cursor.position, let step = try cursor.nextInBase() {
            try scan.add(step, from: cursor)
            try pace(cursor.position - start)
        }
        try scan.write(to: file)
        return BaseTable(scan.header, in: file)
    }

    private init(_ header: ThinHeader, _ data: DataFile, _ sorter: NeedleIndex, _ rules: Rules) {
        self.header = header
        self.data = data
        self.sorter = sorter
        self.rules = rules
    }

    private mutating func add(_ step: RecordCursor.Step, from cursor: borrowing RecordCursor)
        throws(NeedleError)
    {
        switch step {
        case .record(let record):
            isAfterUnsealedDamage = false
            let isInDoubt =
                rules == .strictPadding ? record.metaCRC == .broken : record.doubt != nil
            let isSound = !isInDoubt && record.appendedAt < Counts.latestTime
            if isSound { header.lastAppend = max(header.lastAppend, record.appendedAt) }
            if !record.isDelete {
                let row = isSound ? try row(of: record, cursor) : nil
                pending.append(
                    (record.header.id, row ?? BaseRow(damaged: record.header, at: record.offset)))
            } else if isSound {
                pending.append((record.header.id, nil))
            }
        case .damage(let damage):
            if rules == .strictPadding, isAfterUnsealedDamage { return }
            isAfterUnsealedDamage = damage.record?.verifiedFrame == nil
            // A damaged delete leaves its file in the table, so that a rebase writes an intact one.
            guard let found = damage.record?.header, found.size > 0 else { return }
            pending.append((found.id, BaseRow(damaged: found, at: damage.range.lowerBound)))
        }
        if pending.count >= NeedleIndex.buildBatch { try flush() }
    }

    private func row(of record: ScannedRecord, _ cursor: borrowing RecordCursor) throws(NeedleError)
        -> BaseRow?
    {
        if let (summary, fields) = cursor.file(record) { return BaseRow(record, summary, fields) }
        let entry = IndexEntry(offset: record.offset, size: record.header.size)
        // The scan has verified the data. A record that is no longer in memory is read in full only
        // if SeaweedFS may have written it, because its stored checksum may have the legacy form.
        if record.metaCRC == .own, entry.size > Record.emptyFileSize,
            Record.padding(size: entry.size, version: data.version) >= 4,
            let frame = try data.frame(at: entry.offset),
            let needle = StoredNeedle(withoutData: frame),
            let summary = try data.summary(of: frame)
        {
            return BaseRow(needle, entry, summary)
        }
        guard case .intact(let needle) = try data.verify(record.header.id, entry) else {
            return nil
        }
        return BaseRow(needle, entry, data.summary(of: needle))
    }

    private mutating func flush() throws(NeedleError) {
        let sorter = sorter
        let changes = pending
        let baseSize = rules == .current ? header.encoding.baseSize : nil
        try sorter.attempt { () throws(LMDBError) in
            try sorter.environment.write { transaction throws(LMDBError) in
                try transaction.reading.withCursor(in: sorter.entries) { cursor throws(LMDBError) in
                    var bytes = ByteBuffer()
                    for (key, new) in changes {
                        var row = new
                        if row == nil, let baseSize,
                            let stored = try transaction.reading.value(
                                for: key, in: sorter.entries),
                            let old = BaseRow(ByteBuffer(bytes: stored), at: 0, baseSize: baseSize),
                            !old.isDamaged
                        {
                            row = old
                            row?.isDeleted = true
                        }
                        guard let row else {
                            try transaction.delete(key, in: sorter.entries)
                            continue
                        }
                        bytes.clear()
                        row.write(to: &bytes)
                        try unsafe bytes.readableBytesSpan.withUnsafeBytes {
                            value throws(LMDBError) in
                            let name = unsafe UnsafeRawBufferPointer(
                                rebasing: value[BaseRow.keyBytes])
                            try unsafe transaction.put(value, for: name, near: cursor)
                        }
                    }
                }
            }
        }
        pending.removeAll(keepingCapacity: true)
    }

    private mutating func write(to file: any DiskFile) throws(NeedleError) {
        try flush()
        var next = NeedleKey?.some(0)
        var offset = header.pages.lowerBound
        var pages = ByteBuffer()
        while let first = next {
            let page: ByteBuffer
            (page, next) = try rows(from: first)
            guard page.readableBytes > 0 else { break }
            let crc = BaseTable.checksum(page.readableBytesSpan, page: header.pageCount, of: header)
            header.tableChecksum = CRC32C.checksum(
                page.readableBytesSpan, continuing: header.tableChecksum)
            header.rowCount += UInt64(page.readableBytes / BaseRow.length)
            pages.writeImmutableBuffer(page)
            pages.writeInteger(crc)
            guard next == nil || header.pageCount % BaseTable.pagesAtOnce == 0 else { continue }
            try disk { () throws(DiskError) in try file.write(pages.readableBytesSpan, at: offset) }
            offset += UInt64(pages.readableBytes)
            pages.clear()
        }
    }

    /// Returns the rows of one page, and the first key of the next page.
    private func rows(from first: NeedleKey) throws(NeedleError) -> (ByteBuffer, NeedleKey?) {
        try sorter.attempt { () throws(LMDBError) in
            try sorter.environment.read { transaction throws(LMDBError) in
                var page = ByteBuffer(capacity: BaseTable.rowsPerPage * BaseRow.length)
                var next: NeedleKey?
                try transaction.forEach(in: sorter.entries, from: first) {
                    (key, value) throws(LMDBError) in
                    guard page.readableBytes < BaseTable.rowsPerPage * BaseRow.length else {
                        next = key
                        return .stop
                    }
                    page.writeBytes(value)
                    return .next
                }
                return (page, next)
            }
        }
    }
}

extension ThinFile {
    /// Verifies the table, through `view` if given, and rewrites a damaged one from the base.
    ///
    /// Intact pages get the bytes that they had, so a crash or a concurrent read does no harm.
    /// - Returns: Whether the table was damaged.
    @discardableResult
    func repairTable(
        paths: VolumePaths, on target: any Disk, through view: ThinFile? = nil,
        pace: (UInt64) throws(NeedleError) -> Void = { _ in }
    ) throws(NeedleError) -> Bool {
        do throws(NeedleError) {
            try (view ?? self).table.verify()
            return false
        } catch {
            try pace(0)
            // Nothing cancels this wait, so it is short.
            let base = base.waiting(JobPatience(.seconds(60)) { false })
            for rules in TableScan.Rules.allCases {
                let fresh = try TableScan.run(
                    base, table.header.superBlock, paths: paths, on: target, rules: rules,
                    pace: pace)
                guard fresh.header == table.header else { continue }
                try fresh.copy(to: local)
                return true
            }
            throw error
        }
    }
}
