internal import Bytes
internal import Model
internal import Platform

/// Information from SeaweedFS's `.idx` that cannot be derived from the data file.
struct LegacyHints {
    /// Offsets of records without data that are empty files, not deletes.
    var emptyFiles: Set<UInt64> = []
}

extension Recovery {
    /// The result of a walk: a sequential scan of a data file.
    struct Walk {
        let start: UInt64
        /// The end offset of the last record.
        var end: UInt64
        /// Why the walk ended before the file did.
        var tailReason = ""
        /// The number of invalid bytes after the last record.
        ///
        /// It is 0 if the file merely ends in the middle of a record.
        var unexplainedTail: UInt64 = 0
        /// The number of trailing bytes that a crash cannot explain; they may hide acknowledged
        /// writes.
        var lostTail: UInt64 = 0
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
        var damagedFiles: [NeedleKey: DamagedFile] = [:]
        /// The offsets of the tombstones that may have deleted a lost record.
        ///
        /// The index cannot tell, because a deleted entry keeps the offset of the file's record.
        private var tombstones: [NeedleKey: UInt64] = [:]

        init(start: UInt64) { (self.start, end) = (start, start) }

        /// Returns whether a tombstone follows the lost record of a key at `offset`.
        func deletes(_ key: NeedleKey, lostAt offset: UInt64) -> Bool {
            tombstones[key] ?? 0 > offset
        }

        /// Remembers a tombstone, unless it follows a live record of its key with no damage between.
        mutating func noteTombstone(_ record: ScannedRecord, _ builder: IndexBuilder)
            throws(NeedleError)
        {
            if let known = try builder.entry(record.header.id), !known.isDeleted,
                known.offset >= unreadable.last?.upperBound ?? 0
            {
                return
            }
            tombstones[record.header.id] = record.offset
        }

        /// The first damage message and the total count.
        var damageSummary: String {
            "\(damages.first ?? "it is damaged"); \(damages.count) damaged regions in total"
        }

        /// Whether a record at this offset is damaged or missing.
        func isUnreadable(_ offset: UInt64) -> Bool {
            offset >= end || unreadable.containsOffset(offset)
        }

        /// Returns the total length of the gaps that end after `offset`.
        func gapBytes(behind offset: UInt64 = 0) -> UInt64 {
            gaps.reduce(0) { $0 + ($1.upperBound > offset ? UInt64($1.count) : 0) }
        }

        mutating func note(_ key: NeedleKey, _ file: DamagedFile) {
            if damagedFiles.count < Volume.listedDamagedFiles { damagedFiles[key] = file }
        }

        /// Records a file that is in an index but missing from the data file.
        mutating func noteLost(_ key: NeedleKey, at offset: UInt64) {
            note(key, DamagedFile(cookie: nil, offset: offset, found: "no record of it"))
        }

        /// The damaged files that were not overwritten or deleted later.
        func stillDamaged(_ builder: IndexBuilder) throws(NeedleError) -> [NeedleKey: DamagedFile] {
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

    /// Which part of a data file is walked.
    enum ScanExtent {
        /// The whole file, in which a damaged record is assumed to have been acknowledged.
        case wholeFile
        /// The part that no index covers, where a power failure may have torn records.
        ///
        /// `isOwn` is true if weed wrote all of those records.
        case tail(isOwn: Bool)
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
            offset: walk.end, found: walk.tailReason)
    }

    /// Adds every record from the offset `start` to the offset `length` to `builder`.
    ///
    /// A damaged record whose key is known is indexed too, so that reading the file is an error. If
    /// `stretch` is `tail`, a record that may be torn is left out instead. The walk continues after
    /// damage if a valid record follows, and ends otherwise.
    mutating func walk(
        _ data: DataFile, _ stretch: ScanExtent, from start: UInt64, to length: UInt64,
        hints: LegacyHints, into builder: inout IndexBuilder
    ) throws(NeedleError) -> Walk {
        if case .wholeFile = stretch { try builder.applyBase() }
        let isOwn = if case .tail(true) = stretch { true } else { false }
        var scanner = RecordScanner(data, from: start, to: length, rejectsBrokenSeals: isOwn)
        // If the last record lacks only padding, `walk.end` exceeds the file length, which keeps
        // the next record aligned.
        var walk = Walk(start: start)
        var expectsSeal = isOwn
        while true {
            switch try scanner.next() {
            case .end:
                return walk
            case .record(let record):
                try apply(record, &walk, hints, &builder)
                walk.end = record.end
                if expectsSeal, record.fault?.isInSeal == false {
                    // The data is intact but the metadata checksum is wrong, so the key may be
                    // corrupt.
                    walk.unreadable.append(record.offset..<record.end)
                    noteGap(record.offset..<record.end, SealFault.text, &walk)
                }
                expectsSeal = isOwn || record.seal == .own
            case .damage(let reason):
                guard try pass(reason, stretch, expectsSeal, &scanner, &walk, hints, &builder)
                else {
                    return walk
                }
            }
        }
    }

    /// Moves the scanner past the damage at its position; returns `false` if no record follows.
    private func pass(
        _ reason: String, _ stretch: ScanExtent, _ expectsSeal: Bool,
        _ scanner: inout RecordScanner,
        _ walk: inout Walk,
        _ hints: LegacyHints, _ builder: inout IndexBuilder
    ) throws(NeedleError) -> Bool {
        let (data, place) = (scanner.data, scanner.position)
        if try data.isZero(from: place, to: scanner.end) {
            walk.zeros = scanner.end - place
            return false
        }
        var damaged = try scanner.identify()
        if let record = damaged {
            let mayBeTorn = try scanner.mayBeTorn(record)
            if case .tail(let isOwn) = stretch, mayBeTorn {
                // A torn record was never synced, so the previous version is the acknowledged one.
                if isOwn { walk.tornData.append(place) }
                damaged = nil
            } else if record.evidence == .seal || record.evidence == .length && !mayBeTorn {
                try apply(record, reason, &walk, hints, &builder)
                // No earlier record shows whether the first one had a seal, so it may have had one.
                if expectsSeal || place == data.firstLocalRecord, record.hasBrokenSeal {
                    noteGap(record.offset..<record.end, SealFault.text, &walk)
                }
                scanner.skip(to: record.end)
                _ = scanner.takeTorn(before: place)
                return true
            }
        }
        // Records above the watermark are in append order, so the search for the next record can
        // reject candidates that are older than the last record. Below the watermark, append times
        // do not help, because compaction orders records by key.
        var since = RecordScanner.earliestTime
        if case .tail = stretch, walk.start > data.superBlock.firstRecord {
            since = builder.counts.lastAppend
        }
        guard let next = try scanner.resynchronise(since: since) else {
            walk.tailReason = reason
            if try !scanner.isCutShort() { walk.unexplainedTail = scanner.end - place }
            if case .tail(isOwn: true) = stretch, try !scanner.mayBeTorn() {
                walk.lostTail = scanner.end - place
                walk.damages.append(
                    "volume \(paths.name.id): at offset \(place) expected a needle, found \(reason); "
                        + "no needle follows, and an interrupted write does not explain it")
            }
            walk.torn += scanner.takeTorn(before: scanner.end)
            return false
        }
        walk.torn += scanner.takeTorn(before: next.offset)
        var gap = place..<next.offset
        if let damaged, damaged.end <= next.offset {
            try apply(damaged, reason, &walk, hints, &builder)
            gap = damaged.end..<next.offset
        }
        guard !gap.isEmpty else { return true }
        walk.unreadable.append(gap)
        noteGap(gap, gap.lowerBound == place ? reason : "more damage", &walk)
        return true
    }

    private func noteGap(_ gap: Range<UInt64>, _ reason: String, _ walk: inout Walk) {
        walk.gaps.append(gap)
        walk.damages.append(
            "volume \(paths.name.id): at offset \(gap.lowerBound) expected a needle, found \(reason); "
                + "the next one was found at offset \(gap.upperBound)")
    }

    private func apply(
        _ damaged: DamagedRecord, _ reason: String, _ walk: inout Walk, _ hints: LegacyHints,
        _ builder: inout IndexBuilder
    ) throws(NeedleError) {
        let (header, offset) = (damaged.header, damaged.offset)
        try apply(
            ScannedRecord(
                offset: offset, header: header, length: damaged.length, appendedAt: 0,
                isMarkedEmpty: damaged.isMarkedEmpty), &walk, hints, &builder)
        walk.end = damaged.end
        walk.unreadable.append(offset..<damaged.end)
        walk.note(header.id, DamagedFile(cookie: header.cookie, offset: offset, found: reason))
        let file = FileID(volume: paths.name.id, key: header.id, cookie: header.cookie)
        walk.damages.append(
            "volume \(paths.name.id): at offset \(offset) expected a needle, found \(reason); "
                + "it is a record of file \(file)")
    }

    private func apply(
        _ record: ScannedRecord, _ walk: inout Walk, _ hints: LegacyHints,
        _ builder: inout IndexBuilder
    ) throws(NeedleError) {
        let isDelete =
            record.header.size == 0 && !record.isMarkedEmpty
            && !hints.emptyFiles.contains(record.offset)
        if isDelete { try walk.noteTombstone(record, builder) }
        try builder.applySummarizing(record, isDelete: isDelete)
    }

    /// Reads the offsets of empty files from the `.idx`, if there is one.
    func legacyHints(_ data: DataFile) throws(NeedleError) -> LegacyHints {
        var hints = LegacyHints()
        guard
            let legacy = try LegacyIndex(
                opening: paths.foundLegacyIndex(disk), on: disk, data: data,
                declared: VolumeInfoFile(reading: paths.info, on: disk)?.bytesOffset)
        else { return hints }
        try legacy.forEachRow { (row) throws(NeedleError) in
            if row.offset > 0, row.size == 0 { hints.emptyFiles.insert(row.offset) }
        }
        return hints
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
                appendedAt: time, isMarkedEmpty: false)
            try builder.apply(record, isDelete: row.isDelete)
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
