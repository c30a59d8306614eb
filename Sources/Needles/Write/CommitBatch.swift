import Bytes
import Metrics
import Model
import Platform
import Locks

/// A group commit: writes and deletes that share one append and one sync.
///
/// Only the committing thread uses a batch. The batch is published (made visible to readers) once
/// it is as durable as requested. A failed append or sync fails all of its operations.
///
/// To *stage* an operation is to check it, encode its record, and note its new index entry in
/// `staged`. The operation then waits in `pending` until ``finish()`` completes it. The methods
/// work at three levels:
///
/// - `stage` with an operation as its only argument checks that operation.
/// - `append(_:replacing:time:)` and `appendDelete` add a record, and update the counts and
///   entries.
/// - The `stage` and `append` that take an offset encode a write from memory or from a spool.
///
/// A thin replica keeps its older records in a *base*, which is shards or a bucket. A change that
/// needs such a record is postponed: it leaves the batch, and is queued again with a
/// ``BaseRecord``.
struct CommitBatch: ~Copyable {
    /// The number of buffered bytes at which a batch is full.
    static let bytes = 4 << 20

    /// The empty containers that a batch leaves for the next, so that a small one allocates nothing.
    struct Spare: Sendable {
        /// The capacity of the largest buffer that is kept.
        static let maximumBytes = 16 << 10

        var buffer = ByteBuffer()
        var staged = StagedChanges()
        var pending: [PendingOperation] = []
    }

    let volume: Volume
    private let generation: Volume.Generation
    let readOnly: WriteRestrictions.Restriction?
    /// The offset in the data file at which the batch begins.
    private let start: UInt64
    /// Encoded records that are yet to be written at `bufferStart`.
    var buffer: ByteBuffer
    private var bufferStart: UInt64
    /// Large bodies that were not copied into `buffer`, each with the position in `buffer` at which
    /// it is inserted when the batch is written.
    private var bodies: [(index: Int, bytes: ByteBuffer)] = []
    private var bodyBytes = 0
    private var isUncached = false
    private var lastRecord: UInt64
    private(set) var counts: Counts
    /// The new index entries, which readers see once the batch is published.
    private(set) var staged: StagedChanges
    /// The accepted operations, which ``finish()`` completes.
    private var pending: [PendingOperation]
    /// The lifetimes of the batch's files that have a TTL, with the offsets of their records.
    private var lifetimes: [(offset: UInt64, lifetime: Lifetime?)] = []
    /// The clock reading for the change that is being staged.
    private var clock: UInt64 = 0
    /// The bytes that the batch adds to the ``DeleteLog``.
    private var deletedBytes: UInt64 = 0
    /// The last mark that the batch has appended for the records that follow.
    private var historyMark: HistoryMark?
    private var mustSync: Bool
    private var mustSyncEarlierWrites = false
    private(set) var failure: NeedleError?
    /// The running sum of the files' fingerprints (hashes), including this batch; `nil` if the
    /// volume keeps no fingerprints.
    private(set) var tally: DigestTally?
    /// Files that the batch records as lost, because no replica can read them.
    var lost: [NeedleKey: Recovery.DamagedFile] = [:]
    /// Whether the batch contains a record with an out-of-order append time or a deliberately wrong
    /// checksum.
    ///
    /// The crash recovery scan expects neither, so the record is durable only once a checkpoint
    /// covers it.
    var needsCheckpoint = false

    init(volume: Volume) {
        self.volume = volume
        // Separate variables are cheaper than a returned tuple, which the runtime would copy.
        var readOnly: WriteRestrictions.Restriction?
        var end = UInt64(0)
        var lastRecord = UInt64(0)
        var counts = Counts()
        var tally: DigestTally?
        generation = volume.state.withLock { state in
            readOnly = volume.refusesWrites(state)
            end = state.end
            lastRecord = state.lastRecord
            counts = state.counts
            tally = state.tally
            return state.generation
        }
        self.readOnly = readOnly
        self.lastRecord = lastRecord
        self.counts = counts
        self.tally = tally
        start = end
        bufferStart = end
        mustSync = volume.environment.sync == .always
        let spare = volume.committer.spare.withLock { $0.take() } ?? Spare()
        buffer = spare.buffer
        staged = spare.staged
        pending = spare.pending
    }

    var data: DataFile { generation.data }
    /// The offset in the data file at which the next record begins.
    var position: UInt64 { bufferStart + UInt64(buffer.readableBytes + bodyBytes) }

    /// The lifetime of the last record, if that is a file with a TTL.
    var lastLifetime: Lifetime? {
        lifetimes.last.flatMap { $0.offset == lastRecord ? $0.lifetime : nil }
    }

    /// Returns the next append time: `clock`, raised if necessary so that append times strictly
    /// increase (`docs/internals/format.md`, append time).
    func nextTime(_ clock: UInt64) -> UInt64 { max(clock, counts.lastAppend + 1) }

    /// Adds an operation to the batch, or fails it immediately if it is refused.
    mutating func stage(_ operation: Operation) {
        if let failure { return operation.fail(failure) }
        do throws(NeedleError) {
            switch operation {
            case .write(let write): try stage(write)
            case .delete(let delete): try stage(delete)
            case .copy(let copy): try stage(copy)
            case .exclusive: preconditionFailure("exclusive work is not part of a batch")
            }
        } catch {
            operation.fail(error)
        }
    }

    /// Returns whether a write goes on although the disk is low on space, which must be the only obstacle.
    private func overdraws(_ content: NeedleContent) -> Bool {
        content.mayOverdraw && volume.state.withLock { $0.restrictions.effective == nil }
            && volume.environment.monitor?.stall == nil
            && volume.environment.space.overdraw(content.body.length + Volume.recordOverhead)
    }

    private mutating func stage(_ write: Operation.Write) throws(NeedleError) {
        if let readOnly, !overdraws(write.content) {
            throw .readOnly(volume.id, reason: readOnly.reason)
        }
        if write.key == 0, write.cookie == 0 { throw .invalid(Volume.zeroIDRefusal) }
        // A write with a `baseRecord` returns from being postponed. Its pairs have been checked,
        // but `checkOrder` refuses it if another change has replaced the file in the meantime.
        if write.baseRecord == nil { try write.content.checkPairs() }
        let old = try existing(write.key, forWriting: true)
        var write = write
        if write.replacesDamage, let old, mayBeDamaged(write.key, old.entry) {
            write = write.unconditional
        }
        if let fetched = write.baseRecord { try checkOrder(fetched, old?.entry) }
        if let old, data.isInBase(old.entry) {
            // `admit` checks the cookie and the condition. If it postpones the write instead, a
            // later batch completes it, or the thread that reads the base fails it.
            guard try admit(write, over: old.entry) else { return }
        } else {
            if let old, !isCookie(write.cookie, of: write.key, old) {
                throw .cookieMismatch(volume.id, write.key, write.cookie)
            }
            if let condition = write.condition { try check(condition, write.key, old?.entry) }
            if let old, !old.entry.isDeleted, staged[write.key] == nil,
                let receipt = try unchanged(write, old.entry)
            {
                // The existing record may not have been synced yet.
                mustSyncEarlierWrites = mustSyncEarlierWrites || write.forceSync
                pending.append(.write(write, receipt))
                return
            }
        }
        try markHistory(.witnessed)
        let size = try append(write, replacing: old?.entry)
        mustSync = mustSync || write.forceSync
        var receipt = WriteReceipt(
            recordSize: size, checksum: write.checksum, isUnchanged: false)
        if write.content.reportsManifest, let old, let new = staged[write.key] {
            receipt.replaced = ReplacedManifest(
                write.key, cookie: write.cookie, from: old.entry, to: new.entry, in: data,
                of: volume, writtenEnd: start)
        }
        pending.append(.write(write, receipt))
    }

    private mutating func stage(_ copy: Operation.Copy) throws(NeedleError) {
        if let readOnly, copy.body != nil { throw .readOnly(volume.id, reason: readOnly.reason) }
        if !copy.expected.isEmpty {
            let old = try existing(copy.change.key, forWriting: true)?.entry
            // Fingerprint 0 stands for no file. A live file without a fingerprint fails the
            // condition.
            guard let found = old?.isDeleted == false ? old?.summary?.fingerprint : 0,
                copy.expected.contains(found)
            else { throw .conditionFailed(volume.id, copy.change.key) }
        }
        try stage(reconciled: [copy.change])
        mustSync = true
        pending.append(.copy(copy.completion))
    }

    /// Adds a write's record to the batch, and stages its index entry in place of `old`.
    ///
    /// The record gets a new append time unless `kept`, the time of another replica's record, is
    /// given.
    ///
    /// - Returns: The record's size field.
    mutating func append(
        _ write: Operation.Write, replacing old: IndexEntry?, time kept: UInt64? = nil
    ) throws(NeedleError) -> UInt32 {
        // `clock` is the wall time, and `now` is that time raised above the last append time.
        // `time` is what the record stores, which the encoder may set a few nanoseconds after
        // `now`.
        clock = kept ?? volume.environment.now()
        let now = kept ?? nextTime(clock)
        let offset = position
        let record =
            switch write.content.body {
            case .bytes: try stage(write, offset, now)
            case .spool(let spool): try append(write, spool, offset, now)
            }
        let size = record.size
        let time = record.time
        if size > BlockRow.wholeFileBytes { saveBlockRow(of: write, size: size, time: time) }
        assert(kept != nil || time > counts.lastAppend, "append times increase")
        assert(position == offset + data.length(size: size), "a record is as long as its size says")
        count(write.key, old, offset, data.length(size: size), isDelete: false, time)
        counts.ages.add(write.key, lastLifetime, bytes: data.length(size: size), appendedAt: time)
        if let old, !old.isDeleted, volume.kind.keepsHistory {
            deletedBytes += data.length(size: old.size)
        }
        var fingerprint: UInt64 = 0
        if tally != nil {
            fingerprint = Volume.fingerprint(
                key: write.key, cookie: write.cookie, content: write.content,
                checksum: write.checksum, volumeTTL: data.superBlock.ttl, version: data.version,
                second: clock / 1_000_000_000)
        }
        let entry = IndexEntry(offset: offset, size: size, check: record.check)
        let needle = StagedNeedle(entry: entry, cookie: write.cookie)
        set(write.key, needle, replacing: old, fingerprint, time: time)
        return size
    }

    /// Stages a small value without metadata, if its key is new and nothing else needs a decision.
    ///
    /// Returns `false` and changes nothing otherwise; the caller then stages an ``Operation``.
    mutating func stageIfNew(_ put: SmallPuts.Put, _ content: borrowing NeedleContent) -> Bool {
        guard failure == nil, readOnly == nil, tally == nil, !volume.kind.keepsHistory,
            data.superBlock.ttl.isNone
        else { return false }
        let before = buffer.writerIndex
        let offset = position
        do throws(NeedleError) {
            guard try existing(put.key, forWriting: true) == nil else { return false }
            clock = volume.environment.now()
            let record = try Record.encode(
                (put.key, put.cookie), content, checksum: put.checksum, version: data.version,
                volumeTTL: .none, now: nextTime(clock), clock: clock, at: offset, into: &buffer)
            let length = data.length(size: record.size)
            try checkRoom(offset, length)
            count(put.key, nil, offset, length, isDelete: false, record.time)
            counts.ages.add(put.key, nil, bytes: length, appendedAt: record.time)
            let entry = IndexEntry(offset: offset, size: record.size, check: record.check)
            staged.set(put.key, StagedNeedle(entry: entry, cookie: put.cookie))
            return true
        } catch {
            buffer.moveWriterIndex(to: before)
            return false
        }
    }

    /// Has ``finish()`` complete a write whose records were staged in parts.
    mutating func completeLater(_ write: Operation.Write) {
        pending.append(.write(write, WriteReceipt(recordSize: 0, checksum: 0, isUnchanged: false)))
    }

    /// Keeps a large file's block checksums; if the batch fails, they match no record.
    private func saveBlockRow(of write: Operation.Write, size: UInt32, time: UInt64) {
        var checksums = BlockChecksums()
        switch write.content.body {
        case .spool(let spool): checksums = spool.blockChecksums
        case .bytes(let bytes):
            guard bytes.readableBytes > BlockRow.wholeFileBytes else { return }
            checksums.append(bytes.readableBytesSpan)
        }
        let stored = data.version == 3 ? time : 0
        BlockRow(key: write.key, size: size, appendedAt: stored, checksums).map(volume.save)
    }

    /// Encodes the record of an in-memory body into the buffer.
    private mutating func stage(
        _ write: Operation.Write, _ offset: UInt64, _ now: UInt64
    ) throws(NeedleError) -> Record.Encoded {
        let before = buffer.writerIndex
        let length = write.content.body.length
        let isCopied = length < volume.environment.gatheredBytes
        // The 256 extra bytes are an estimate for the record's header and metadata.
        buffer.reserveCapacity(minimumWritableBytes: (isCopied ? Int(length) : 0) + 256)
        let encoded = try Record.encode(
            (write.key, write.cookie), write.content, checksum: write.checksum,
            version: data.version, volumeTTL: data.superBlock.ttl, now: now, clock: clock,
            at: offset, hasData: isCopied, into: &buffer)
        do throws(NeedleError) {
            try checkRoom(offset, data.length(size: encoded.size))
        } catch {
            buffer.moveWriterIndex(to: before)
            throw error
        }
        if expires(write) {
            let lifetime = Lifetime(
                ending: buffer, size: encoded.size, dataLength: length, version: data.version,
                appendedAt: encoded.time)
            lifetimes.append((offset, lifetime))
        }
        if !isCopied, case .bytes(let bytes) = write.content.body {
            bodies.append((before + encoded.headLength, bytes))
            bodyBytes += bytes.readableBytes
            isUncached = isUncached || write.isUncached
        }
        return encoded
    }

    /// Returns whether the file has a TTL, either its own or that of the volume.
    private func expires(_ write: borrowing Operation.Write) -> Bool {
        !write.content.ttl.isNone || !data.superBlock.ttl.isNone
    }

    /// Undoes the effect that the batch's files have on the age of the volume.
    mutating func keepLastWrite() {
        let lastWrite = volume.state.withLock { $0.counts.lastWrite }
        if lastWrite > 0 { counts.lastWrite = lastWrite }
    }

    /// Throws if a record would end beyond the largest offset that the index can store.
    func checkRoom(_ offset: UInt64, _ length: UInt64) throws(NeedleError) {
        guard offset + length <= IndexEntry.largestOffset else {
            throw .volumeFull(volume.id, size: offset)
        }
    }

    private mutating func stage(_ delete: Operation.Delete) throws(NeedleError) {
        guard let old = try existing(delete.key), !old.entry.isDeleted else {
            return try stageWithoutFile(delete)
        }
        // As with a write, a postponed delete is refused if the file has changed in the meantime.
        if let fetched = delete.baseRecord { try checkOrder(fetched, old.entry) }
        if data.isInBase(old.entry) {
            // `admit` returns `nil` if it has postponed the delete, which then leaves this batch.
            guard let size = try admit(delete, over: old.entry) else { return }
            try appendDelete(delete.key, cookie: delete.cookie, of: old.entry)
            return pending.append(.delete(delete, size))
        }
        if !isCookie(delete.cookie, of: delete.key, old) {
            throw .cookieMismatch(volume.id, delete.key, delete.cookie)
        }
        if staged[delete.key] == nil,
            isExpired(delete.key, old.entry, isConditional: delete.condition != nil)
        {
            throw .notFound(volume.id, delete.key)
        }
        if let condition = delete.condition { try check(condition, delete.key, old.entry) }
        var size = old.entry.size
        // An empty file is stored as an empty gzip stream. A real file can have the same size
        // field, so only the record itself tells which size to report.
        if size == Record.emptyFileSize, staged[delete.key] == nil,
            let needle = try? data.read(delete.key, old.entry)
        {
            size = needle.recordSize
        }
        try markHistory(.witnessed)
        try appendDelete(delete.key, cookie: delete.cookie, of: old.entry)
        pending.append(.delete(delete, size))
    }

    /// Refuses the delete of an absent file, after its tombstone if the volume records every change.
    private mutating func stageWithoutFile(_ delete: Operation.Delete) throws(NeedleError) {
        let absence = NeedleError.notFound(volume.id, delete.key)
        // A tombstone with key 0 and cookie 0 would look like unused space.
        guard volume.recordsEveryChange, delete.key != 0 || delete.cookie != 0 else {
            throw absence
        }
        try appendDelete(delete.key, cookie: delete.cookie, of: nil)
        pending.append(.refusedDelete(delete, absence))
    }

    /// Says where the next records come from, if the volume keeps history and that has changed.
    mutating func markHistory(_ origin: HistoryMark) throws(NeedleError) {
        guard volume.kind.keepsHistory else { return }
        let now = volume.environment.now()
        let mark = counts.lastAppend > now + Record.toleratedLead ? .misdated : origin
        let last = historyMark ?? volume.state.withLock { $0.historyMark }
        guard last != mark else { return }
        // The mark is dated like the record before it, where a gap in the history begins or ends.
        if mark == .copied || position > data.superBlock.firstRecord {
            try append(markWith: mark.rawValue, at: 0)
        }
        // A compacted file without a mark is known to be complete only since it was opened.
        if last == nil, data.superBlock.revision > 0 {
            try append(markWith: HistoryMark.complete.rawValue, at: min(volume.openedAt, now))
        }
        historyMark = mark
    }

    mutating func append(markWith cookie: UInt32, at earliest: UInt64) throws(NeedleError) {
        let time = max(earliest, HistoryMark.time(after: counts.lastAppend))
        let offset = position
        let length = data.length(size: 0)
        try checkRoom(offset, length)
        Record.encodeDelete(
            key: HistoryMark.key, cookie: cookie, version: data.version, now: time,
            into: &buffer)
        count(HistoryMark.key, nil, offset, length, isDelete: true, time)
    }

    /// Appends a tombstone and, if the key has a `live` index entry, marks that entry as deleted.
    mutating func appendDelete(
        _ key: NeedleKey, cookie: UInt32, of live: IndexEntry?
    ) throws(NeedleError) {
        clock = volume.environment.now()
        let now = nextTime(clock)
        let offset = position
        let length = data.length(size: 0)
        try checkRoom(offset, length)
        Record.encodeDelete(
            key: key, cookie: cookie, version: data.version, now: now, into: &buffer)
        count(key, live, offset, length, isDelete: true, now)
        guard let live else { return }
        deletedBytes += data.length(size: live.size) + length
        let entry = IndexEntry(
            offset: live.offset, size: live.size, isDeleted: true, check: live.check)
        // A deleted file has fingerprint 0.
        set(key, StagedNeedle(entry: entry, cookie: cookie), replacing: live, 0, time: now)
    }

    /// Stages the new entry of a key, and updates `tally` with its fingerprint.
    mutating func set(
        _ key: NeedleKey, _ needle: consuming StagedNeedle, replacing old: IndexEntry?,
        _ fingerprint: UInt64, time: UInt64
    ) {
        if tally != nil {
            needle.entry.summary = RecordSummary(
                fingerprint: fingerprint, appendTime: data.version == 3 ? time : 0)
            tally?.replace(key, old, with: needle.entry)
        }
        staged.set(key, needle)
    }

    /// Updates the volume's counts for a record of `length` bytes at `offset`, appended at `now`.
    ///
    /// `old` is the key's previous entry, whose file no longer counts among those that will expire.
    mutating func count(
        _ key: NeedleKey, _ old: IndexEntry?, _ offset: UInt64, _ length: UInt64, isDelete: Bool,
        _ now: UInt64
    ) {
        assert(offset.isMultiple(of: 8), "records are aligned")
        counts.count(
            key: key, old: old, oldLength: old.map { data.length(size: $0.size) } ?? 0,
            ownLength: length, isDelete: isDelete, appendedAt: now)
        lastRecord = offset
        guard let old, !old.isDeleted, !counts.ages.expiring.isEmpty else { return }
        let lifetime =
            old.offset < start
            ? data.dates(of: key, old).lifetime
            : lifetimes.last { $0.offset == old.offset }?.lifetime
        counts.ages.remove(key, lifetime, bytes: data.length(size: old.size))
    }

    /// Flushes the buffer, then writes a record whose data is in a spool.
    private mutating func append(
        _ write: Operation.Write, _ spool: Spool, _ offset: UInt64, _ now: UInt64
    ) throws(NeedleError) -> Record.Encoded {
        var record = ByteBuffer()
        let encoded = try Record.encode(
            (write.key, write.cookie), write.content, checksum: write.checksum,
            version: data.version, volumeTTL: data.superBlock.ttl, now: now, clock: clock,
            at: offset, into: &record)
        let headLength = encoded.headLength
        let length = data.length(size: encoded.size)
        try checkRoom(offset, length)
        flush()
        if let failure { throw failure }
        let bytes = record.readableBytesSpan
        let dataStart = offset + UInt64(headLength)
        do throws(DiskError) {
            try data.file.reserve(at: offset, length: length)
            try data.file.write(bytes.extracting(0..<headLength), at: offset)
            try spool.copy(
                to: data.file, at: dataStart, syncFollows: mustSync || write.forceSync,
                bypass: volume.environment.bypass)
            try data.file.write(
                bytes.extracting(headLength..<bytes.byteCount), at: dataStart + spool.length)
            bufferStart = offset + length
        } catch {
            throw fail(error)
        }
        if expires(write) {
            let lifetime = Lifetime(
                ending: record, size: encoded.size, dataLength: spool.length, version: data.version,
                appendedAt: encoded.time)
            lifetimes.append((offset, lifetime))
        }
        return encoded
    }

    /// Writes the buffered records once they reach `bytes`, so that the disk works while the rest of
    /// a long batch is staged.
    mutating func writeEarly(from bytes: Int) {
        let first = bufferStart
        guard position - first >= bytes else { return }
        flush()
        guard failure == nil, mustSync else { return }
        data.file.startWriteback(at: first, length: bufferStart - first)
    }

    /// Writes the buffered records to the data file, without syncing them.
    private mutating func flush() {
        guard failure == nil, buffer.readableBytes > 0 else { return }
        let isWatched = data.watch.beginOwnWrite()
        defer { if isWatched { data.watch.endOwnWrite() } }
        do throws(DiskError) {
            if bodies.isEmpty {
                try data.file.write(buffer.readableBytesSpan, at: bufferStart)
            } else if isUncached, let bypass = volume.environment.bypass {
                try unsafe bypass.write(
                    gathered(), to: data.file, at: bufferStart, syncFollows: mustSync)
            } else {
                try unsafe data.file.write(gathered(), at: bufferStart)
            }
            bufferStart = position
            buffer.clear()
            if !bodies.isEmpty { bodies = [] }
            bodyBytes = 0
        } catch {
            fail(error)
        }
    }

    /// Returns the bytes of `buffer` interleaved with `bodies`, for a vectored write.
    ///
    /// The pointers are valid while the batch holds the buffers.
    private func gathered() -> [UnsafeRawBufferPointer] {
        unsafe buffer.withUnsafeReadableBytes { around in
            var parts: [UnsafeRawBufferPointer] = unsafe []
            var done = 0
            for (index, bytes) in bodies {
                let end = index - buffer.readerIndex
                unsafe parts.append(UnsafeRawBufferPointer(rebasing: around[done..<end]))
                unsafe bytes.withUnsafeReadableBytes { unsafe parts.append($0) }
                done = end
            }
            unsafe parts.append(UnsafeRawBufferPointer(rebasing: around[done...]))
            return unsafe parts
        }
    }

    /// Rolls back a failed write or sync by truncating the file to the start of the batch.
    @discardableResult
    private mutating func fail(_ error: DiskError, isInSync: Bool = false) -> NeedleError {
        var cause = FailedAppend.Failure(error: error, isInSync: isInSync)
        let reason = NeedleError(error)
        failure = reason
        do throws(FailedAppend.Failure) {
            try FailedAppend.cut(data, to: start, rewritesLastBlock: false)
            if error.isNoSpace, !isInSync { return reason }
        } catch {
            if error.isInSync, !isInSync { cause = error }
        }
        volume.noteFailure(cause, ofAppendAt: start)
        return reason
    }

    /// Fails the whole batch, because a change that others depend on could not be staged.
    mutating func abandon(_ reason: NeedleError) {
        guard failure == nil else { return }
        fail(DiskError(call: "append", path: data.file.path, code: DiskError.deviceFull))
        failure = reason
    }

    /// Writes, syncs, publishes and acknowledges the batch, in that order.
    mutating func finish() {
        flush()
        let isChanged = position > start
        if failure == nil, (isChanged && mustSync) || mustSyncEarlierWrites {
            // The last space of a full disk is for the deletes of all its volumes.
            if isChanged, !volume.isLowOnSpace {
                data.preallocation.extend(
                    data.file, group: start..<position, volume.environment.preallocation)
            }
            do throws(DiskError) {
                try volume.syncReplicaFile()
                try volume.environment.syncTimes.measure { () throws(DiskError) in
                    try data.file.sync()
                }
                volume.noteSynced(data, through: position)
            } catch {
                // A second sync cannot save the batch, because the kernel may have dropped its pages.
                fail(error, isInSync: true)
            }
        }
        if failure == nil, isChanged { publish() }
        if needsCheckpoint, failure == nil, !pending.isEmpty {
            do throws(NeedleError) { try volume.checkpoint() } catch { failure = error }
        }
        for operation in pending { operation.complete(failure) }
        leaveSpare()
    }

    private mutating func leaveSpare() {
        if buffer.capacity <= Spare.maximumBytes { buffer.clear() } else { buffer = ByteBuffer() }
        staged.removeAll()
        pending.removeAll(keepingCapacity: pending.capacity <= OperationQueue.maximumSpareCount)
        let spare = Spare(buffer: buffer, staged: staged, pending: pending)
        volume.committer.spare.withLock { $0 = spare }
    }

    /// Makes the batch's records visible to readers, by storing its entries and counts in the
    /// volume.
    private func publish() {
        assert(bufferStart == position, "a batch is written before it is published")
        assert((start..<position).contains(lastRecord), "the last record lies in the last batch")
        assert(
            volume.state.withLock { [start, generation] in
                $0.end == start && $0.generation.number == generation.number
            },
            "a batch starts where the last one ended")
        // Capture fields individually, so that the closure does not copy the whole batch.
        let end = position
        let isDirty = !mustSync
        let (isDamageChanged, isDigestLost) = volume.state.withLock {
            [staged, lastRecord, counts, tally, lost, deletedBytes, clock, historyMark] state in
            staged.forEach { state.recent.set($0, $1.entry) }
            if state.removedRuns != nil {
                staged.forEach { if !$1.entry.isDeleted { state.removedRuns?.exclude($0) } }
            }
            let isDamageChanged = state.updateDamage(after: staged, lost: lost)
            state.lastRecord = lastRecord
            let before = state.counts
            state.counts = counts
            // The batch does not own these fields, and they may have changed concurrently.
            state.counts.damagedBytes = before.damagedBytes
            state.counts.wasRebuiltOverGap = before.wasRebuiltOverGap
            state.counts.gapEnd = before.gapEnd
            if deletedBytes > 0 {
                // An append time can lie in the future, so the log takes the clock's.
                state.deleteLog.add(
                    bytes: deletedBytes, at: clock / 1_000_000_000, size: end, offset: state.end)
            }
            state.end = end
            if let historyMark { state.historyMark = historyMark }
            state.isDirty = state.isDirty || isDirty
            // Do not overwrite a tally that was reset concurrently.
            guard state.tally?.countedThrough != nil else { return (isDamageChanged, false) }
            state.tally = tally
            return (isDamageChanged, tally?.countedThrough == nil)
        }
        if isDigestLost { volume.reportLostDigest() }
        if isDamageChanged { volume.environment.onChange() }
    }
}
