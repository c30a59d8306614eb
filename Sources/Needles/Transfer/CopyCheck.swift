import Bytes
import Model
import Platform
import Locks

/// Metadata that the source server of a volume copy sends in addition to the files.
package struct CopyOrigin: Sendable {
    /// Corrupt ranges of unknown content that the source skipped when it rebuilt its index.
    package struct Gaps: Sendable {
        /// The total length of the gaps.
        package let bytes: UInt64
        /// Whether the gaps have made the volume read-only.
        package let isReadOnly: Bool
        /// A record below this offset may have been superseded by one that was lost in a gap.
        package let end: UInt64

        package init(bytes: UInt64, isReadOnly: Bool, end: UInt64 = 0) {
            self.bytes = bytes
            self.end = end
            self.isReadOnly = isReadOnly
        }
    }

    /// The length of the source's data file just before the source read its index.
    ///
    /// It is `nil` for a source such as SeaweedFS, whose append-only `.idx` is copied up to the
    /// same point as the data file.
    package var indexedLength: UInt64?
    /// The source's gaps, or `nil` if it does not report them.
    ///
    /// With `nil`, a damaged range counts as a gap unless the source's index attributes it to a
    /// file.
    package var gaps: Gaps?
    /// The format version of the volume, or 0 if the source does not report it.
    package var version: UInt32 = 0
    /// The Unix second of the source's last upload, which its records may not show; 0 if unknown.
    package var lastWrite: UInt64 = 0
    /// Whether the received `.idx` may be kept and used to index the copy.
    ///
    /// If not, the data file is always corrected to agree with the `.idx`, even when every record
    /// is intact.
    var keepsIndex = true

    package init() {}
}

/// Makes a copied data file agree with the index of its source, and builds the copy's own index.
///
/// A scan alone would skip a damaged record and so resurrect an older version or a deleted file.
/// Where scan and source index disagree, a correction record is appended to the data file, so the
/// result also survives the loss of the new index. An intact copy is not modified.
///
/// Not thread-safe.
struct CopyCheck {
    private let paths: VolumePaths
    private let data: DataFile
    private var builder: IndexBuilder
    private var end: UInt64
    /// The append time of correction records.
    ///
    /// The time must not be later than that of the source's last record. The copy catches up by
    /// requesting the records after its last append time, so a later time would skip some.
    private let time: UInt64
    private let lastWrite: UInt64
    private let isReadOnly: Bool
    private var endsDamaged: Bool
    /// The files that cannot be read.
    private(set) var damaged: [NeedleKey: IndexEntry] = [:]
    /// The total length of the gaps: damaged ranges that cannot be attributed to a file.
    var gapBytes: UInt64 { builder.counts.damagedBytes }

    /// Checks the copied data `file` against `rows`, the source's `.idx`.
    ///
    /// Returns `nil` to leave the indexing to the normal opening of the volume. This happens if the
    /// `.idx` is unusable. It also happens for an intact copy from SeaweedFS, if
    /// `origin.keepsIndex` is set. The records are read through `view`, if there is one, and only
    /// those after `prefix`, which the source's index must cover.
    init?(
        _ file: any DiskFile, rows: any DiskFile, paths: VolumePaths, origin: CopyOrigin,
        now: UInt64, bases: BaseProvider? = nil, summarizes: Bool = false, meter: PassMeter? = nil,
        reading view: UncachedFile? = nil, after prefix: IntactPrefix? = nil,
        on target: any Disk = PosixDisk()
    ) throws(NeedleError) {
        let id = paths.name.id
        let data = try DataFile.open(file, of: paths.name, bases: bases)
        guard origin.version == 0 || origin.version == data.version else {
            throw .damaged(
                id, offset: 0, expected: "format version \(origin.version)",
                found: "\(data.version): copy the volume from another replica")
        }
        let length = try disk { () throws(DiskError) in try data.file.length() }
        try data.thin?.repairTable(paths: paths, on: target)
        // A source that has lost all its files must still pass on the record of that loss.
        let hasLoss = (origin.gaps?.bytes ?? 0) > 0
        guard
            let rows = try LegacyIndex(
                received: rows, data: data, length: length, mayBeEmpty: hasLoss)
        else {
            prefix?.builder.index.close()
            CopyCheck.discard(paths)
            return nil
        }
        var builder: IndexBuilder
        if let prefix {
            builder = prefix.builder
            builder.data = data
        } else {
            builder = IndexBuilder(
                index: try CopyCheck.makeIndex(paths), data: data, kind: paths.kind, from: nil)
        }
        var scan = try CopyScan(
            view.map(data.view) ?? data, length: length, rows: rows, indexed: origin.indexedLength)
        try scan.run(into: &builder, after: prefix?.cursor, summarizes: summarizes, meter: meter)
        guard origin.indexedLength != nil || scan.skipped.all > 0 || !origin.keepsIndex else {
            builder.index.close()
            CopyCheck.discard(paths)
            return nil
        }
        builder.counts.damagedBytes = origin.gaps?.bytes ?? scan.skipped.unexplained
        builder.counts.gapEnd = origin.gaps?.end ?? 0
        builder.counts.wasRebuiltOverGap = builder.counts.gapEnd > 0
        isReadOnly = origin.gaps?.isReadOnly ?? (scan.skipped.unexplained > 0)
        // A TTL volume without any intact record must not look expired.
        let fallback = data.superBlock.ttl.isNone ? RecordScanner.earliestTime + 1 : now
        time = builder.counts.lastAppend > 0 ? builder.counts.lastAppend : fallback
        lastWrite = data.superBlock.ttl.isNone ? origin.lastWrite : 0
        end = (scan.end + 7) & ~7
        endsDamaged = scan.damageEnd == scan.end
        self.paths = paths
        self.data = data
        self.builder = builder
        try reconcile(rows, scan, isAuthoritative: origin.gaps != nil)
    }

    /// Returns the temporary directory for the new index, which the next startup removes.
    private static func folder(_ paths: VolumePaths) -> String {
        "\(paths.indexDirectory)/\(paths.name).lmdb\(VolumePaths.incomingSuffix)"
    }

    /// Creates the empty index of a check.
    static func makeIndex(_ paths: VolumePaths) throws(NeedleError) -> NeedleIndex {
        discard(paths)
        try VolumeStore.makeDirectories(folder(paths))
        return try NeedleIndex(volume: paths.name.id, path: folder(paths) + "/index")
    }

    /// Removes the temporary files of a check.
    static func discard(_ paths: VolumePaths) { try? PosixDisk().remove(folder(paths)) }

    private mutating func reconcile(
        _ rows: LegacyIndex, _ scan: CopyScan, isAuthoritative: Bool
    ) throws(NeedleError) {
        // The last `.idx` entry of a key wins. Only entries that disagree with the scan are
        // collected.
        var differing: [NeedleKey: LegacyIndex.Row] = [:]
        var window = EntryWindow()
        try rows.forEachRow { [builder] (row) throws(NeedleError) in
            let found = try builder.entry(row.key, through: &window)
            let live = found.flatMap { $0.isDeleted ? nil : $0.offset }
            // The scan may have found a damaged record that is newer than the `.idx` entry. A rebuilt
            // index can lack its damaged records, so the scan counts unless the index is authoritative.
            let wasSkipped =
                !isAuthoritative && live == scan.verified[row.key] && (live ?? 0) > row.offset
            // A rebuild may find a deleted file in damage where the scan has found nothing.
            let isDisputed =
                scan.disputed[row.key] != nil || (found == nil && row.offset < scan.damageEnd)
            let agrees = live == (row.isDelete ? nil : row.offset) && !isDisputed
            if !agrees, !wasSkipped, !scan.newer.contains(row.key) {
                differing[row.key] = row
            } else if !differing.isEmpty {
                differing[row.key] = nil
            }
        }
        for (key, row) in differing.sorted(by: { $0.key < $1.key }) {
            if !row.isDelete {
                let entry = IndexEntry(offset: row.offset, size: UInt32(row.size))
                try restore(key, entry, isOverridden: (scan.disputed[key] ?? 0) > row.offset)
            } else {
                var cookie = Record.replayedCookie
                if let entry = try builder.entry(key), let header = try data.header(key, entry) {
                    cookie = header.cookie
                }
                try appended(data.appendDelete(of: key, cookie: cookie, at: end, time: time))
            }
        }
        for (key, offset) in scan.verified where differing[key] == nil {
            guard let entry = try builder.entry(key), !entry.isDeleted, entry.offset == offset
            else { continue }
            damaged[key] = entry
        }
    }

    /// Makes `entry`, taken from the source's index, the current record of `key`.
    ///
    /// `isOverridden` says that an index rebuild may prefer a later, damaged record.
    private mutating func restore(_ key: NeedleKey, _ entry: IndexEntry, isOverridden: Bool)
        throws(NeedleError)
    {
        let needle: StoredNeedle
        do throws(NeedleError) {
            needle = try data.read(key, entry)
        } catch .damaged {
            damaged[key] = entry
            return
        }
        guard !needle.hasZeroedCookie else {
            damaged[key] = entry
            return
        }
        let known = try builder.entry(key)
        var record = ScannedRecord(
            offset: entry.offset, header: RecordHeader(buffer: key, size: entry.size),
            length: data.length(size: entry.size), appendedAt: 0)
        if entry.size > 0, !isOverridden,
            known.map({ !$0.isDeleted && $0.offset < entry.offset }) ?? true
        {
            // The data is intact. The scan skipped the record only because its padding does not
            // hold a valid metadata CRC.
            let last = max(builder.lastRecord, entry.offset)
            try builder.apply(record)
            return builder.noteLastRecord(last)
        }
        let place = end
        let file = data.file
        let length = record.length
        var size = entry.size
        if size > 0 {
            try disk { () throws(DiskError) in
                try file.copy(from: file, at: entry.offset, to: place, length: length)
            }
        } else {
            // SeaweedFS encodes an empty file like a delete, so re-encode it unambiguously.
            var buffer = ByteBuffer()
            size = try Record.encode(
                (key, needle.cookie), NeedleContent(body: .bytes(ByteBuffer())), checksum: 0,
                version: data.version, volumeTTL: .none, now: time, at: place, into: &buffer
            ).size
            try disk { () throws(DiskError) in try file.write(buffer.readableBytesSpan, at: place) }
        }
        record = ScannedRecord(
            offset: place, header: RecordHeader(buffer: key, size: size),
            length: data.length(size: size), appendedAt: time)
        try appended(record)
        // A read accepts a record whose append time was zeroed, but a scan takes it for damage.
        endsDamaged = data.version == 3 && needle.appendedAtNanoseconds == 0
    }

    private mutating func appended(_ record: ScannedRecord) throws(NeedleError) {
        try builder.apply(record)
        end = record.end
        endsDamaged = false
    }

    /// Replaces a damaged file with its record from another replica.
    /// - Returns: `false` if that record is damaged too, or is another version of the file.
    mutating func replace(_ key: NeedleKey, with bytes: [UInt8]) throws(NeedleError) -> Bool {
        guard let entry = damaged[key] else { return false }
        let place = end
        let file = data.file
        // A rejected record is later overwritten, or truncated by `complete()`.
        try disk { () throws(DiskError) in try unsafe file.write(bytes.span.bytes, at: place) }
        var cursor = RecordCursor(data, from: place, to: place + UInt64(bytes.count))
        guard case .record(let record) = try cursor.next(), record.header.id == key,
            record.header.size > 0, record.doubt == nil, record.length == bytes.count,
            try data.remains(of: entry).fit(length: record.length, checksum: record.checksum)
        else { return false }
        try appended(
            ScannedRecord(
                offset: place, header: record.header, length: record.length, appendedAt: time))
        damaged[key] = nil
        return true
    }

    /// Records which files stay damaged, and makes the data file and the new index durable.
    mutating func complete() throws(NeedleError) {
        // An index rebuild needs an intact record at which to resume after the damage.
        if endsDamaged {
            end = try builder.appendTerminator(at: end, time: time)
            endsDamaged = false
        }
        for (key, entry) in damaged.ascending {
            let isNewest = try builder.entry(key) == entry
            if isNewest, try data.verifiedFrame(of: key, entry) != nil { continue }
            try appended(data.appendEnvelope(for: key, entry, in: data, at: end, time: time))
            endsDamaged = true
        }
        if endsDamaged { end = try builder.appendTerminator(at: end, time: time) }
        builder.counts.backdate(to: lastWrite)
        var checkpoint = try builder.checkpoint(at: end)
        checkpoint.isDamaged = isReadOnly
        checkpoint.isComplete = true
        let file = data.file
        let length = end
        try disk { () throws(DiskError) in
            try file.truncate(to: length)
            try file.sync()
        }
        try builder.flush(checkpoint)
        builder.index.close()
    }

    /// Adds the unrepaired files to the damage list of `volume`, so that this server reports them.
    func report(in volume: Volume) throws(NeedleError) {
        for key in damaged.keys.sorted().prefix(Volume.listedDamagedFiles) {
            guard let (generation, entry) = try volume.locateRepairing(key) else { continue }
            let file = Recovery.DamagedFile(
                cookie: try generation.data.cookie(key, entry), offset: entry.offset,
                found: "damage copied from the source")
            volume.state.withLock { $0.damage.add(key, file) }
        }
        if damaged.count > Volume.listedDamagedFiles {
            volume.state.withLock { $0.damage.markTruncated() }
        }
    }

    /// Moves the new index to its final path, after ``complete()``.
    func installIndex() throws(DiskError) {
        try PosixDisk().rename(builder.index.path, to: paths.index(1))
        // The rename has changed the file's ctime, which would make the next open verify it all.
        NeedleIndex.markTrusted(paths.index(1))
        try PosixDisk().syncDirectory(paths.indexDirectory)
        CopyCheck.discard(paths)
    }
}
