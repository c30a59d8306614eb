import Bytes
import Model
import Platform
import Locks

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
    /// The request, unless this is the plain compaction of a full replica.
    var rebase: RebaseRequest?

    init(
        source: Volume.Generation, target: Volume.Generation, copier: CompactionCopier,
        copied: UInt64
    ) {
        self.source = source
        self.target = target
        self.copier = copier
        self.copied = copied
    }

    /// Ends the history of a names volume, or checks that replaying it has changed no name.
    ///
    /// The copy of a ``BlobStore`` ends with a seal instead, since it is synced before it is used.
    func finishHistory(of volume: Volume) throws(NeedleError) {
        let time = HistoryMark.time(after: max(volume.lastAppend, copier.builder.counts.lastAppend))
        if volume.paths.holdsBlobs {
            return try copier.append(markWith: CommitMark.seal.cookie(at: copier.end), at: time)
        }
        guard volume.kind.keepsHistory else { return }
        guard copier.keepsMarks else { return try copier.append(.complete, at: time) }
        try copier.catchUpSummaries()
        guard let before = volume.state.withLock({ $0.tally?.complete }),
            before == copier.builder.digest
        else {
            throw .invalid(
                "volume \(volume.id): its history disagrees with its index, so it is unchanged; "
                    + "a vacuum that you request drops the history")
        }
    }

    /// Checks that a rebase changes no file, and appends its last record; writes are paused.
    func finishRebase(of volume: Volume) throws(NeedleError) {
        guard let rebase else { return }
        if let refusal = rebase.refusal(for: volume) { throw .invalid(refusal) }
        try copier.catchUpSummaries()
        let (before, latest) = volume.state.withLock { ($0.tally?.complete, $0.counts.lastAppend) }
        guard let before, let copied = copier.builder.digest,
            volume.environment.rebaseRules.isUnchanged(
                before, copied + (copier.expired?.digest ?? Digest()))
        else {
            throw .invalid(
                "volume \(volume.id): the fingerprints of its copy differ, so it is unchanged; try again"
            )
        }
        let newest = max(latest, copier.builder.counts.lastAppend)
        try copier.terminate(at: max(volume.environment.now(), newest + 1))
    }
}

/// Copies records from one data file to another and indexes them.
///
/// Not thread-safe.
struct CompactionCopier {
    /// The longest read of the source.
    static let piece = 1 << 20
    /// The length up to which records are gathered for one write.
    private static let gatheredBytes = 64 << 10
    /// The append time of a record that only hides an older version; it has long expired.
    static let expiredTime = RecordScanner.earliestTime + 1

    let source: DataFile
    let target: DataFile
    var builder: IndexBuilder
    private(set) var end: UInt64
    private var buffer = ByteBuffer()
    private let writer: BulkWriter
    /// The records below this offset can be read from the target.
    private var flushedEnd: UInt64
    /// The number of needles that failed verification but were copied anyway.
    private(set) var damagedNeedles = 0
    /// The damaged needles with their new offsets.
    private var damagedFiles = DamageList()
    /// Whether the last record so far is damaged.
    private var endsDamaged = false
    /// The number of files that ``giveUp(_:_:cookie:)`` has recorded as lost.
    private(set) var lostFiles: UInt64 = 0
    /// The files that were dropped; only a rebase tracks them.
    var expired: ExpiredFiles?
    /// The time by which expired files are dropped; the initial value drops none.
    var trustedTime = TrustedTime(seconds: 0)
    /// The number of files that were copied although the local clock says that they have expired.
    private(set) var keptExpiredFiles = 0
    private var pacer: Pacer
    private let isOver: @Sendable () -> Bool
    /// Returns a key's summary (fingerprint and append time) from the source's index.
    ///
    /// The summary is valid even if the record is damaged. If the key was overwritten during the
    /// compaction, it describes the newer record, which is copied later.
    private let summaries: @Sendable (NeedleKey) -> RecordSummary?
    /// Returns whether a source needle matches the summary stored for its index entry.
    var matchesIndex: @Sendable (StoredNeedle, IndexEntry) -> Bool = { _, _ in true }
    /// Returns a key above all of the source, so that a terminator cannot precede a file's record.
    var unusedKey: @Sendable () -> NeedleKey? = { nil }
    /// Returns the source's entry of a key; it is `nil` if deleted files are dropped.
    var sourceEntry: (@Sendable (NeedleKey) throws(NeedleError) -> IndexEntry?)?
    /// Whether the target continues the source's history, and so needs its marks.
    var keepsMarks = false

    init(
        source: DataFile, target: DataFile, index: NeedleIndex, kind: CollectionKind, pacer: Pacer,
        policy: BulkWriter.Policy?,
        summaries: @escaping @Sendable (NeedleKey) -> RecordSummary?,
        isOver: @escaping @Sendable () -> Bool
    ) {
        self.source = source
        self.target = target
        builder = IndexBuilder(index: index, data: target, kind: kind, from: nil)
        end = target.firstLocalRecord
        flushedEnd = end
        writer = BulkWriter(target.file, policy)
        self.pacer = pacer
        self.isOver = isOver
        self.summaries = summaries
    }

    /// Copies the newest record of a live needle, unless it has certainly expired.
    ///
    /// `loaded` is the whole record, if the caller has read it. A caller that passes the record's
    /// metadata as `described` must verify the copy itself.
    mutating func copyLive(
        _ key: NeedleKey, _ entry: IndexEntry, loaded: ByteBuffer? = nil,
        described: StoredNeedle? = nil, now: UInt64
    ) throws(NeedleError) {
        let length = source.length(size: entry.size)
        var bytes = loaded
        if bytes == nil, length <= UInt64(CompactionCopier.piece) {
            bytes = try readBuffer(source.file, at: entry.offset, count: Int(length))
        }
        var time: UInt64 = 0
        var lifetime: Lifetime?
        var isDamaged = false
        do throws(NeedleError) {
            let needle =
                if let described { described } else { try source.read(key, entry, loaded: bytes) }
            // Verify the append time, by the record's metadata CRC or by the index. A
            // corrupt time could expire the needle, or push later append times into the future.
            guard needle.hasMetaCRC || matchesIndex(needle, entry) else {
                throw .damaged(
                    source.volume, offset: entry.offset, expected: "needle \(hex(key))",
                    found: Volume.fingerprintFault)
            }
            if needle.isDisposable(at: trustedTime) { return try drop(key, entry) }
            if needle.isExpired(at: now) { keptExpiredFiles += 1 }
            time = needle.appendedAtNanoseconds
            lifetime = Lifetime(needle)
            if needle.hasZeroedCookie { try noteDamage(key, entry, MetaCRCFault.text) }
        } catch {
            // Keep damaged bytes, because dropping them would rule out any recovery.
            guard case .damaged(_, _, let expected, let found) = error else { throw error }
            try noteDamage(key, entry, "\(found) instead of \(expected)")
            damagedNeedles += 1
            isDamaged = true
        }
        pay(length)
        endsDamaged = isDamaged
        if isDamaged {
            var entry = entry
            entry.summary = entry.summary ?? summaries(key)
            guard let frame = try source.verifiedFrame(of: key, entry) else {
                try flush()
                let record = try target.appendEnvelope(
                    for: key, entry, in: source, at: end, time: now * 1_000_000_000)
                end = record.end
                flushedEnd = record.end
                return try builder.apply(record, summary: entry.summary)
            }
            time = frame.appendedAt
        }
        try append(key, entry, bytes: bytes, time: time, lifetime: lifetime)
        // A read accepts a record whose append time was zeroed. A scan takes it for damage, and
        // resumes only at an intact record, so it would miss the envelopes that follow.
        if target.version == 3, time == 0, let unused = unusedKey() {
            try appendTerminator(at: now * 1_000_000_000, from: unused)
        }
    }

    /// Copies the file that a tombstone has deleted, if that is kept and the target lacks it.
    ///
    /// Returns whether it has; the caller must then copy the tombstone.
    @discardableResult
    mutating func copyLastVersion(before tombstone: ScannedRecord) throws(NeedleError) -> Bool {
        let key = tombstone.header.id
        guard let sourceEntry else { return false }
        let copied = try builder.entry(key)
        guard copied?.isDeleted != false, let deleted = try sourceEntry(key), deleted.isDeleted,
            deleted.offset < tombstone.offset
        else { return false }
        if let copied, copied.size == deleted.size,
            target.isInBase(copied) || !copied.check.contradicts(deleted.check)
        {
            return false
        }
        let entry = IndexEntry(offset: deleted.offset, size: deleted.size, check: deleted.check)
        let needle: StoredNeedle
        do throws(NeedleError) {
            needle = try source.read(key, entry)
        } catch {
            // Nobody could undelete a damaged file, but a base may answer again.
            if error.isBaseUnreachable, source.thin?.base.isInOutage != false { throw error }
            return false
        }
        guard !needle.isDisposable(at: trustedTime) else { return false }
        pay(source.length(size: entry.size))
        try append(key, entry, time: needle.appendedAtNanoseconds, lifetime: Lifetime(needle))
        return true
    }

    /// Appends an intact tombstone for one whose time is lost; `time` is in Unix nanoseconds.
    mutating func replaceDamaged(tombstone: RecordHeader, at time: UInt64) throws(NeedleError) {
        let time = max(time, builder.counts.lastAppend + 1)
        Record.encodeDelete(
            key: tombstone.id, cookie: tombstone.cookie, version: target.version, now: time,
            into: &buffer)
        try buffered(tombstone.id, size: 0, .tombstone(at: time))
    }

    /// Waits as long as the rate limit demands for some bytes.
    mutating func pay(_ bytes: UInt64) { pacer.pay(Int(bytes), unless: isOver) }

    /// Leaves out an expired file, without uncovering another version in the target's base.
    mutating func drop(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) {
        expired?.add(key, entry)
        guard let row = try target.thin?.table.row(key) else { return }
        try delete(row, at: (entry.summary?.appendTime ?? 0) &+ 1, isLastVersion: false)
    }

    /// Appends a tombstone for a file of the target's base, which was deleted at `time`.
    ///
    /// Unless the row is the file's last version, an expired record goes first. Otherwise an
    /// undelete would restore an older version.
    mutating func delete(_ row: BaseRow, at time: UInt64, isLastVersion: Bool) throws(NeedleError) {
        let key = row.key
        let cookie = row.header.cookie
        var written = Self.expiredTime
        if row.isDamaged {
            // The row's cookie may be wrong, and an envelope can be overwritten with any cookie.
            let size = Record.encodeLost(
                key: key, cookie: cookie, fingerprint: row.summary.fingerprint,
                version: target.version, now: written, into: &buffer)
            try buffered(key, size: size, RecordSummary(fingerprint: 1, appendTime: written))
        } else if !isLastVersion {
            var content = NeedleContent(body: .bytes(ByteBuffer(bytes: [UInt8(1)])))
            content.ttl = TimeToLive(minutes: 1)
            let record = try Record.encode(
                (key, cookie), content, checksum: content.body.checksum, version: target.version,
                volumeTTL: .none, now: written, at: end, into: &buffer)
            written = record.time
            try buffered(key, size: record.size, RecordSummary(fingerprint: 1, appendTime: written))
        }
        // Other replicas date the file by its row, so the delete must be later than that.
        let time = max(time, row.summary.appendTime + 1, written + 1)
        Record.encodeDelete(
            key: key, cookie: cookie, version: target.version, now: time, into: &buffer)
        try buffered(key, size: 0, .tombstone(at: time))
    }

    /// Records a file as lost, because the source's base or disk cannot supply it.
    mutating func giveUp(_ key: NeedleKey, _ entry: IndexEntry, cookie: UInt32?) throws(NeedleError)
    {
        var summary =
            entry.summary ?? .init(fingerprint: KeyState.unknownFingerprint, appendTime: 0)
        summary.appendTime = max(summary.appendTime, Self.expiredTime)
        damagedFiles.add(key, .init(cookie: cookie, offset: end, found: Recovery.DamagedFile.lost))
        let size = Record.encodeLost(
            key: key, cookie: cookie ?? Record.replayedCookie, fingerprint: summary.fingerprint,
            version: target.version, now: summary.appendTime, into: &buffer)
        try buffered(key, size: size, summary)
        lostFiles += 1
    }

    /// Indexes the record that was just encoded into the buffer; size 0 means a delete.
    private mutating func buffered(_ key: NeedleKey, size: UInt32, _ summary: RecordSummary)
        throws(NeedleError)
    {
        let record = ScannedRecord(
            offset: end, header: RecordHeader(buffer: key, size: size),
            length: target.length(size: size), appendedAt: summary.appendTime, isDelete: size == 0)
        end = record.end
        try builder.apply(record, summary: summary)
        if buffer.readableBytes >= CompactionCopier.gatheredBytes { try writeBuffer() }
    }

    /// Ends a rebase with a record that has no effect.
    ///
    /// Replicas on one base share their records, and an index or a backup tells data files apart
    /// by the last append time.
    mutating func terminate(at time: UInt64) throws(NeedleError) {
        try appendTerminator(at: time, from: builder.counts.maxKey)
    }

    /// Appends a mark that is dated `time` in Unix nanoseconds.
    mutating func append(_ mark: HistoryMark, at time: UInt64) throws(NeedleError) {
        try append(markWith: mark.rawValue, at: time)
    }

    mutating func append(markWith cookie: UInt32, at time: UInt64) throws(NeedleError) {
        try flush()
        let record = try target.appendDelete(
            of: HistoryMark.key, cookie: cookie, at: end, time: time)
        try builder.apply(record)
        end = record.end
        flushedEnd = end
    }

    /// Notes that the record which is copied next is damaged.
    private mutating func noteDamage(
        _ key: NeedleKey, _ entry: IndexEntry, _ found: String
    ) throws(NeedleError) {
        let cookie = try source.cookie(key, entry)
        damagedFiles.add(key, Recovery.DamagedFile(cookie: cookie, offset: end, found: found))
    }

    /// The damaged files of the copy that were not overwritten or deleted later.
    func stillDamaged() throws(NeedleError) -> DamageList { try builder.current(damagedFiles) }

    /// Adds summaries to the new index if the volume began to keep them during the compaction.
    mutating func catchUpSummaries() throws(NeedleError) {
        if builder.digest == nil { try builder.summarizeAll(from: summaries) }
    }

    /// Copies the record at `offset` if it is an envelope that stands in for a lost file.
    ///
    /// - Returns: `false` if it is another kind of record.
    mutating func copyLost(_ frame: RecordFrame, at offset: UInt64) throws(NeedleError) -> Bool {
        guard try source.lostFingerprint(in: frame) != nil else { return false }
        let key = frame.header.id
        let entry = IndexEntry(offset: offset, size: frame.header.size)
        expired?.remove(key)
        try noteDamage(key, entry, Recovery.DamagedFile.lost)
        try append(key, entry, time: frame.appendedAt)
        return true
    }

    /// Flushes the copied live needles; `now` is in Unix seconds.
    ///
    /// If the last record is damaged, a tombstone for an unused key is appended, so that recovery
    /// does not truncate the damaged record as a torn write.
    mutating func finishLive(now: UInt64) throws(NeedleError) {
        try flush()
        if endsDamaged { try appendTerminator(at: now * 1_000_000_000, from: 1) }
    }

    /// Appends a tombstone for an unused key, dated `time` in Unix nanoseconds.
    ///
    /// The record is no garbage, since the next compaction would write it again.
    private mutating func appendTerminator(at time: UInt64, from key: NeedleKey) throws(NeedleError)
    {
        try flush()
        let garbage = builder.counts.deletedBytes
        end = try builder.appendTerminator(at: end, time: time, from: key)
        builder.counts.deletedBytes = garbage
        flushedEnd = end
        endsDamaged = false
    }

    /// Copies a record that was appended while the compaction ran.
    ///
    /// This is not rate-limited, because any backlog must finally be copied while writes are
    /// paused.
    mutating func copyAppended(_ record: ScannedRecord, loaded: ByteBuffer? = nil)
        throws(NeedleError)
    {
        expired?.remove(record.header.id)
        // A file that was deleted before its turn came has not been copied.
        if record.isDelete { try copyLastVersion(before: record) }
        let old = try builder.entry(record.header.id)
        // Skip the delete of a needle that was not copied.
        if record.isDelete, old == nil, !keepsMarks || record.header.id != HistoryMark.key {
            return
        }
        // The builder reads the lifetime of the replaced file from the target.
        if let old, old.offset >= flushedEnd, !builder.counts.ages.expiring.isEmpty { try flush() }
        let entry = IndexEntry(offset: record.offset, size: record.header.size, check: record.check)
        try append(
            record.header.id, entry, bytes: loaded, time: record.appendedAt,
            lifetime: record.lifetime, isDelete: record.isDelete)
    }

    /// Appends the source's record at `entry`, which is read here unless `bytes` has it.
    private mutating func append(
        _ key: NeedleKey, _ entry: IndexEntry, bytes: ByteBuffer? = nil, time: UInt64,
        lifetime: Lifetime? = nil, isDelete: Bool = false
    ) throws(NeedleError) {
        let offset = entry.offset
        let size = entry.size
        let length = source.length(size: entry.size)
        let place = end
        if length > UInt64(CompactionCopier.gatheredBytes) {
            try writeBuffer()
            try writeLong(offset..<offset + length, bytes)
        } else {
            let before = buffer.readableBytes
            if let bytes {
                buffer.writeImmutableBuffer(bytes)
            } else {
                try readAppending(&buffer, source.file, at: offset, count: Int(length))
            }
            // The last record of a data file may lack its padding.
            let missing = Int(length) - (buffer.readableBytes - before)
            if missing > 0 { buffer.writeRepeatingByte(0, count: missing) }
            if size == 0, !isDelete {
                Record.markEmpty(in: &buffer, at: before, version: target.version)
            }
        }
        end = place + length
        let header = RecordHeader(buffer: key, size: size)
        try builder.apply(
            ScannedRecord(
                offset: place, header: header, length: length, appendedAt: time,
                isDelete: isDelete, lifetime: lifetime, check: entry.check),
            summary: entry.summary ?? summaries(key))
        if buffer.readableBytes >= CompactionCopier.gatheredBytes { try writeBuffer() }
    }

    /// Writes a range of the source at ``end``; `loaded` has its start, if the caller has read it.
    private func writeLong(_ range: Range<UInt64>, _ loaded: ByteBuffer?) throws(NeedleError) {
        if let loaded { try write(loaded, at: end) }
        var piece = ByteBuffer()
        for done in stride(from: loaded?.readableBytes ?? 0, to: range.count, by: Self.piece) {
            let count = min(Self.piece, range.count - done)
            piece.clear()
            try readAppending(
                &piece, source.file, at: range.lowerBound + UInt64(done), count: count)
            // If the record is truncated, its missing part stays zero.
            piece.writeRepeatingByte(0, count: count - piece.readableBytes)
            try write(piece, at: end + UInt64(done))
        }
    }

    private func write(_ bytes: ByteBuffer, at offset: UInt64) throws(NeedleError) {
        try disk { () throws(DiskError) in try writer.write(bytes.readableBytesSpan, at: offset) }
    }

    private mutating func writeBuffer() throws(NeedleError) {
        guard buffer.readableBytes > 0 else { return }
        try write(buffer, at: end - UInt64(buffer.readableBytes))
        buffer.clear()
    }

    /// Returns once the target has all records.
    mutating func flush() throws(NeedleError) {
        try writeBuffer()
        try disk { [writer] () throws(DiskError) in try writer.flush() }
        flushedEnd = end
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
