import Bytes
import Model
import Platform

extension Recovery {
    /// The result of a walk: a sequential scan of a data file.
    struct Walk {
        /// The cursor before its first step, with which the walk can be repeated.
        let origin: RecordCursor
        /// The end offset of the last record.
        var end: UInt64
        /// Why the walk ended before the file did.
        var endReason = ""
        /// The number of invalid bytes after the last record.
        ///
        /// It is 0 if the file merely ends in the middle of a record.
        var unexplainedEnd: UInt64 = 0
        /// The number of trailing bytes that a crash cannot explain; they may hide acknowledged
        /// writes.
        var lostEnd: UInt64 = 0
        /// The number of trailing zeros, from preallocation or an append lost in a power failure.
        var zeros: UInt64 = 0
        /// One message for each damaged range.
        var damages: [String] = []
        /// The offsets of torn records whose data checksum still matches.
        var torn: [UInt64] = []
        /// The offsets of torn records whose data is incomplete.
        var tornData: [UInt64] = []
        /// The ranges that are not valid records, in ascending order.
        var unreadable: [Range<UInt64>] = []
        /// The unreadable ranges that cannot be attributed to a file.
        var gaps: [Range<UInt64>] = []
        /// Files whose newest record may be damaged.
        var damagedFiles = DamageList()
        /// The offset of the last delete, or 0 if there is none.
        var lastDelete: UInt64 = 0

        init(_ origin: RecordCursor) {
            self.origin = origin
            end = origin.position
        }

        var start: UInt64 { origin.position }

        /// The first damage message and the total count.
        var damageSummary: String {
            (damages.first ?? "it is damaged")
                + (damages.count > 1 ? "; \(damages.count) damaged regions in total" : "")
        }

        /// Whether a record at this offset is damaged or missing.
        func isUnreadable(_ offset: UInt64) -> Bool {
            offset >= end || unreadable.containsOffset(offset)
        }

        /// Returns the total length of the gaps that end after `offset`.
        func gapBytes(behind offset: UInt64 = 0) -> UInt64 {
            gaps.reduce(0) { $0 + ($1.upperBound > offset ? UInt64($1.count) : 0) }
        }

        /// The end of the last gap among records that were synced, or `nil` if there is none.
        var syncedGapEnd: UInt64? {
            gaps.last { origin.synced.contains($0.lowerBound) }?.upperBound
        }

        /// The end of the last range that a crash has left torn; 0 if there is none.
        var tornEnd: UInt64 {
            unreadable.last { !origin.synced.contains($0.lowerBound) }?.upperBound ?? 0
        }

        mutating func note(_ key: NeedleKey, _ file: DamagedFile) { damagedFiles.add(key, file) }

        /// Records a file that is in an index but missing from the data file.
        mutating func noteLost(_ key: NeedleKey, at offset: UInt64) {
            note(key, DamagedFile(cookie: nil, offset: offset, found: "no record of it"))
        }

        /// The damaged files that were not overwritten or deleted later.
        func stillDamaged(_ builder: IndexBuilder) throws(NeedleError) -> DamageList {
            try builder.current(damagedFiles)
        }
    }

    /// A file whose record does not verify.
    struct DamagedFile: Sendable {
        /// The value of `found` for a file of which no replica has an intact record.
        static let lost = "a note that no replica has an intact copy"

        /// The cookie, or `nil` if it was lost with the record.
        let cookie: UInt32?
        let offset: UInt64
        let found: String
        /// Whether the record is damaged on disk but still intact in the page cache.
        ///
        /// A successful cached read then does not show that the file was repaired.
        var isIntactInCache = false
    }

    /// The last record of a data file, if it has its full length but fails verification.
    struct DamagedLast: Sendable {
        let file: FileID
        let offset: UInt64
        let found: String
    }

    /// Returns the damaged record at which a walk ended, or `nil` if that record is truncated or
    /// has no plausible header.
    func damagedLast(
        _ data: DataFile, _ walk: Walk, _ length: UInt64
    ) throws(NeedleError) -> DamagedLast? {
        guard let header = try data.header(at: walk.end), header.isPlausible, header.size > 0,
            header.id != 0 || header.cookie != 0,
            walk.end + data.length(size: header.size) <= length
        else { return nil }
        return DamagedLast(
            file: FileID(volume: data.volume, key: header.id, cookie: header.cookie),
            offset: walk.end, found: walk.endReason)
    }

    /// Adds the whole data file to `builder`; its damaged records count as acknowledged.
    ///
    /// `old` is an earlier index, which may know more empty files than the `.idx`.
    func walkWholeFile(
        to length: UInt64, old: NeedleIndex? = nil, synced: Range<UInt64> = 0..<0,
        into builder: inout IndexBuilder
    ) throws(NeedleError) -> Walk {
        let data = builder.data
        var cursor = RecordCursor(
            data, from: data.firstLocalRecord, to: length,
            emptyFiles: try EmptyFiles(of: data, paths, on: disk, index: old))
        cursor.synced = synced
        try builder.applyBase()
        return try walk(cursor, into: &builder)
    }

    /// Adds the records of a cursor to `builder`.
    ///
    /// A damaged record whose key is known is indexed too, so that reading the file is an error.
    func walk(_ start: RecordCursor, into builder: inout IndexBuilder) throws(NeedleError) -> Walk {
        var cursor = start
        var walk = Walk(start)
        while let step = try cursor.next() {
            if let record = step.indexed {
                if record.isDelete { walk.lastDelete = record.offset }
                let bytes = builder.digest == nil ? nil : cursor.bytes(of: record)
                try builder.applySummarizing(record, bytes: bytes)
                if let row = cursor.blockRow(of: record) { builder.add(row) }
                // If the last record lacks only padding, this exceeds the file length, which keeps
                // the next record aligned.
                walk.end = record.end
            }
            switch step {
            case .record(let record):
                if record.isChanged {
                    let file = DamagedFile(
                        cookie: nil, offset: record.offset, found: MetaCRCFault.text)
                    walk.note(record.header.id, file)
                }
                guard record.doubt == .key else { continue }
                walk.unreadable.append(record.offset..<record.end)
                noteGap(record.offset..<record.end, MetaCRCFault.text, &walk)
            case .damage(let damage):
                // Synced bytes stay in the file, so that no later record takes their offsets.
                let isSynced = start.synced.contains(damage.range.lowerBound)
                if isSynced { walk.end = damage.range.upperBound }
                let isLast = cursor.isAtEnd && !isSynced
                note(damage, isLast: isLast, isOwn: start.unsynced?.isOwn == true, &walk)
            }
        }
        return walk
    }

    /// Records damage in `walk`; `isOwn` says that weed wrote it after the last checkpoint.
    private func note(_ damage: DamagedRange, isLast: Bool, isOwn: Bool, _ walk: inout Walk) {
        let range = damage.range
        let reason = damage.reason
        let offset = range.lowerBound
        let bytes = UInt64(range.count)
        let found =
            "volume \(paths.name.id): at offset \(offset) expected a needle, found \(reason)"
        walk.torn += damage.tornWithIntactData
        if isOwn, damage.beginsWithTornRecord { walk.tornData.append(offset) }
        switch damage.kind {
        case .record(let record):
            let file = record.file(in: paths.name.id)
            walk.unreadable.append(range)
            walk.note(file.key, DamagedFile(cookie: file.cookie, offset: offset, found: reason))
            walk.damages.append("\(found); it is a record of file \(file)")
            if record.isKeyInDoubt { noteGap(range, MetaCRCFault.text, &walk) }
        case .gap where !isLast:
            walk.unreadable.append(range)
            noteGap(range, reason, &walk)
        case .gap:
            walk.endReason = reason
            walk.unexplainedEnd = bytes
            guard isOwn else { return }
            walk.lostEnd = bytes
            walk.damages.append(
                "\(found); no needle follows, and an interrupted write does not explain it")
        case .torn(let isCutShort):
            walk.endReason = reason
            walk.unexplainedEnd = isCutShort ? 0 : bytes
        case .zeros:
            walk.zeros = bytes
        }
    }

    private func noteGap(_ gap: Range<UInt64>, _ reason: String, _ walk: inout Walk) {
        walk.gaps.append(gap)
        walk.damages.append(
            "volume \(paths.name.id): at offset \(gap.lowerBound) expected a needle, found \(reason); "
                + "the next one was found at offset \(gap.upperBound)")
    }

    /// Builds the index from the `.idx`, checking each entry against its record's header.
    ///
    /// - Returns: The end offset of the last indexed record, or `nil` if any entry is invalid.
    mutating func adopt(
        _ legacy: LegacyIndex, _ data: DataFile, _ length: UInt64, into builder: inout IndexBuilder
    ) throws(NeedleError) -> UInt64? {
        guard legacy.tornBytes == 0, legacy.rows > 0 || length <= data.superBlock.firstRecord else {
            return nil
        }
        // The rows do not say which files expire.
        if legacy.rows > 0 { builder.counts.ages = .unknown }
        var end = data.superBlock.firstRecord
        var reader = HeaderReader(data: data, length: length)
        var isSound = true
        var last: UInt64 = 0
        try legacy.forEachRow { (row) throws(NeedleError) in
            guard isSound else { return }
            guard row.offset > 0, let header = try reader.header(at: row.offset),
                header.id == row.key, header.size == (row.isDelete ? 0 : UInt32(row.size)),
                let time = try reader.appendTime(at: row.offset, size: header.size),
                row.offset + data.length(size: header.size) <= length
            else {
                isSound = false
                return
            }
            let record = ScannedRecord(
                offset: row.offset, header: header, length: data.length(size: header.size),
                appendedAt: time, isDelete: row.isDelete)
            try builder.apply(record)
            if record.end >= end {
                end = record.end
                last = record.offset
            }
        }
        builder.noteLastRecord(last)
        return isSound ? end : nil
    }
}

/// Reads record headers and append times at arbitrary offsets through a buffer.
struct HeaderReader {
    let data: DataFile
    let length: UInt64
    private var scannerBuffer = PositionedBuffer()

    init(data: DataFile, length: UInt64) {
        self.data = data
        self.length = length
    }

    mutating func header(at offset: UInt64) throws(NeedleError) -> RecordHeader? {
        guard offset < length, length - offset >= UInt64(RecordHeader.length) else { return nil }
        let index = try scannerBuffer.load(data.file, offset, RecordHeader.length, end: length)
        return index.flatMap { RecordHeader(scannerBuffer.buffer, at: $0) }
    }

    /// Returns whether the record at `offset` is a delete that matches its metadata CRC.
    mutating func hasIntactDelete(at offset: UInt64) throws(NeedleError) -> Bool {
        let covered = RecordHeader.length + Record.footerLength(data.version)
        guard let index = try scannerBuffer.load(data.file, offset, covered + 4, end: length) else {
            return false
        }
        let crc = scannerBuffer.checksum(at: index, count: covered)
        return scannerBuffer.number(at: index + covered, count: 4)
            == Record.metaCRC(crc: crc, isDelete: true, room: 4)
    }

    /// Returns the append time of the record at `offset`, or `nil` if the file ends too early.
    ///
    /// Returns 0 for data files older than format version 3, which store no append times.
    mutating func appendTime(at offset: UInt64, size: UInt32) throws(NeedleError) -> UInt64? {
        guard data.version == 3 else { return 0 }
        let place = offset + UInt64(RecordHeader.length) + UInt64(size) + 4
        guard place < length, length - place >= 8 else { return nil }
        let index = try scannerBuffer.load(data.file, place, 8, end: length)
        return index.flatMap { scannerBuffer.buffer.getInteger(at: $0, as: UInt64.self) }
    }
}
