internal import Bytes
internal import Metrics
internal import Model
internal import Platform
internal import Synchronization

/// What one `write` and one `sync` bring to disk.
///
/// Used on the commit thread only.
///
/// Nothing of a batch is visible before all of it is as durable as asked; if any part fails, all of
/// it does.
struct CommitBatch: ~Copyable {
    /// Bytes in memory after which a batch is closed.
    static let bytes = 4 << 20
    /// Size of the largest record that is read to find out whether a write would change it.
    private static let comparedBytes: UInt32 = 256 << 10
    /// Bytes of a large body after which the disk begins with them, while the next are copied.
    private static let writebackBytes: UInt64 = 4 << 20

    /// Memory that a volume keeps for its next batch.
    private static let keptBytes = 16 << 10

    private let volume: Volume
    private let generation: Volume.Generation
    private let readOnly: Volume.ReadOnlyState?
    private let start: UInt64
    /// Records not written yet, and where they go.
    private var buffer = ByteBuffer()
    private var bufferStart: UInt64
    /// Data that belongs between the bytes of `buffer`, each before the index given.
    private var bodies: [(index: Int, bytes: ByteBuffer)] = []
    private var bodyBytes = 0
    private var isUncached = false
    private var lastRecord: UInt64
    private var counts: Counts
    private var staged: Changes
    private var answers: [Answer] = []
    /// What the clock said for the write that is being staged.
    private var clock: UInt64 = 0
    private var mustSync: Bool
    private var forcesEarlier = false
    private var failure: NeedleError?

    init(volume: Volume, count: Int) {
        self.volume = volume
        let state = volume.state.withLock {
            ($0.generation, volume.refusesWrites($0), $0.end, $0.lastRecord, $0.counts)
        }
        (generation, readOnly, start, lastRecord, counts) = state
        bufferStart = start
        mustSync = volume.environment.sync == .always
        var spare = ByteBuffer()
        volume.spare.withLock { swap(&$0, &spare) }
        spare.clear()
        buffer = spare
        answers.reserveCapacity(count)
        staged = Changes(capacity: count)
    }

    private var data: DataFile { generation.data }
    private var position: UInt64 { bufferStart + UInt64(buffer.readableBytes + bodyBytes) }

    /// A time above all earlier ones (`docs/reference/format.md`, append time).
    private func nextTime(_ clock: UInt64) -> UInt64 { max(clock, counts.lastAppend + 1) }

    /// Takes an operation into the batch, or answers it when nothing has to be written.
    mutating func stage(_ operation: Operation) {
        if let failure { return operation.fail(failure) }
        do throws(NeedleError) {
            switch operation {
            case .write(let write): try stage(write)
            case .delete(let delete): try stage(delete)
            case .exclusive: preconditionFailure("exclusive work is not part of a batch")
            }
        } catch {
            operation.fail(error)
        }
    }

    private mutating func stage(_ write: Operation.Write) throws(NeedleError) {
        if let readOnly { throw .readOnly(volume.id, reason: readOnly.reason) }
        if write.key == 0, write.cookie == 0 { throw .invalid(Volume.zeroIDRefusal) }
        let old = try existing(write.key, forWriting: true)
        if let old, !isCookie(write.cookie, of: write.key, old) {
            throw .cookieMismatch(volume.id, write.key, write.cookie)
        }
        if let condition = write.condition { try check(condition, write.key, old?.entry) }
        if let old {
            if !old.entry.isDeleted, staged[write.key] == nil,
                let receipt = try unchanged(write, old.entry)
            {
                // what is there already may have been written without a sync
                forcesEarlier = forcesEarlier || write.forceSync
                answers.append(.write(write, receipt))
                return
            }
        }
        clock = volume.environment.now()
        let now = nextTime(clock)
        let offset = position
        let size: UInt32
        let time: UInt64
        switch write.content.body {
        case .bytes: (size, time) = try stage(write, offset, now)
        case .spool(let spool): (size, time) = try append(write, spool, offset, now)
        }
        let length = data.length(size: size)
        mustSync = mustSync || write.forceSync
        count(write.key, old?.entry, offset, length, isDelete: false, time)
        staged.set(
            write.key,
            Staged(entry: IndexEntry(offset: offset, size: size), cookie: write.cookie))
        let receipt = WriteReceipt(
            recordSize: size, checksum: write.checksum, isUnchanged: false)
        answers.append(.write(write, receipt))
    }

    /// Adds a record to the buffer.
    /// - Returns: its size field S and its append time.
    private mutating func stage(
        _ write: Operation.Write, _ offset: UInt64, _ now: UInt64
    ) throws(NeedleError) -> (size: UInt32, time: UInt64) {
        let before = buffer.writerIndex
        let isCopied = write.content.body.length < volume.environment.gatheredBytes
        buffer.reserveCapacity(
            minimumWritableBytes: (isCopied ? Int(write.content.body.length) : 0) + 256)
        let (size, headLength, time) = try Record.encode(
            (write.key, write.cookie), write.content, checksum: write.checksum,
            version: data.version, volumeTTL: data.superBlock.ttl, now: now, clock: clock,
            at: offset, hasData: isCopied, into: &buffer)
        do throws(NeedleError) {
            try checkRoom(offset, data.length(size: size))
        } catch {
            buffer.moveWriterIndex(to: before)
            throw error
        }
        if !isCopied, case .bytes(let bytes) = write.content.body {
            bodies.append((before + headLength, bytes))
            bodyBytes += bytes.readableBytes
            isUncached = isUncached || write.isUncached
        }
        return (size, time)
    }

    private func checkRoom(_ offset: UInt64, _ length: UInt64) throws(NeedleError) {
        guard offset + length <= IndexEntry.largestOffset else {
            throw .volumeFull(volume.id, size: offset)
        }
    }

    private mutating func stage(_ delete: Operation.Delete) throws(NeedleError) {
        guard let old = try existing(delete.key), !old.entry.isDeleted else {
            throw .notFound(volume.id, delete.key)
        }
        if !isCookie(delete.cookie, of: delete.key, old) {
            throw .cookieMismatch(volume.id, delete.key, delete.cookie)
        }
        if staged[delete.key] == nil, isExpired(delete.key, old.entry) {
            throw .notFound(volume.id, delete.key)
        }
        if let condition = delete.condition { try check(condition, delete.key, old.entry) }
        var size = old.entry.size
        if size == Record.emptyFileSize, staged[delete.key] == nil,
            let needle = try? data.read(delete.key, old.entry)
        {
            size = needle.recordSize
        }
        let now = nextTime(volume.environment.now())
        let offset = position
        let length = data.length(size: 0)
        try checkRoom(offset, length)
        Record.encodeDelete(
            key: delete.key, cookie: delete.cookie, version: data.version, now: now, into: &buffer)
        count(delete.key, old.entry, offset, length, isDelete: true, now)
        var entry = old.entry
        entry.isDeleted = true
        staged.set(delete.key, Staged(entry: entry, cookie: delete.cookie))
        answers.append(.delete(delete, size))
    }

    private mutating func count(
        _ key: NeedleKey, _ old: IndexEntry?, _ offset: UInt64, _ length: UInt64, isDelete: Bool,
        _ now: UInt64
    ) {
        counts.count(
            key: key, old: old, oldLength: old.map { data.length(size: $0.size) } ?? 0,
            ownLength: length, isDelete: isDelete, appendedAt: now)
        lastRecord = offset
    }

    /// The newest entry of a key, and its cookie if that is known.
    private func existing(
        _ key: NeedleKey, forWriting: Bool = false
    ) throws(NeedleError) -> (entry: IndexEntry, cookie: UInt32?)? {
        if let known = staged[key] { return (known.entry, known.cookie) }
        guard key <= counts.maxKey,
            let (_, entry) = try volume.locateRepairing(key, forWriting: forWriting)
        else {
            return nil
        }
        return (entry, try data.cookie(key, entry))
    }

    /// Whether a cookie is that of a needle; the seal tells where the stored one is damaged.
    private func isCookie(
        _ cookie: UInt32, of key: NeedleKey, _ old: (entry: IndexEntry, cookie: UInt32?)
    ) -> Bool {
        guard let stored = old.cookie, stored != cookie else { return true }
        return staged[key] == nil && data.isCookieDamaged(old.entry, by: stored ^ cookie)
    }

    /// Asks a condition about the needle that is there.
    private func check(
        _ condition: NeedleCondition, _ key: NeedleKey, _ entry: IndexEntry?
    ) throws(NeedleError) {
        var needle: StoredNeedle?
        if let entry, !entry.isDeleted, !isExpired(key, entry) {
            // what this very batch writes cannot be read yet
            guard staged[key] == nil else { throw .overloaded(volume.id) }
            needle = try data.read(key, entry)
        }
        guard condition(needle) else { throw .conditionFailed(volume.id, key) }
    }

    /// The receipt of a write that would change nothing.
    ///
    /// Volumes with a ttl append again: it starts anew.
    private func unchanged(
        _ write: Operation.Write, _ entry: IndexEntry
    ) throws(NeedleError) -> WriteReceipt? {
        guard data.superBlock.ttl.isNone, write.content.ttl.isNone,
            case .bytes(let bytes) = write.content.body, bytes.readableBytes > 0,
            entry.size >= bytes.readableBytes,
            Int(entry.size) - bytes.readableBytes <= Record.longestFields + 4,
            entry.size <= CommitBatch.comparedBytes,
            let old = try? data.read(write.key, entry, inMemory: true),
            old.checksum == write.checksum,
            case .bytes(let stored) = old.body, stored == bytes, old.ttl.isNone,
            old.isCompressed == write.content.isCompressed,
            old.isChunkManifest == write.content.isChunkManifest,
            old.name.map({ String(buffer: $0) }) == write.content.name,
            old.mime.map({ String(buffer: $0) }) == write.content.mime,
            old.pairs.map({ String(buffer: $0) }) == write.content.pairs,
            write.content.lastModified == nil || write.content.lastModified == old.lastModified
        else { return nil }
        return WriteReceipt(
            recordSize: entry.size, checksum: write.checksum, isUnchanged: true)
    }

    private func isExpired(_ key: NeedleKey, _ entry: IndexEntry) -> Bool {
        guard entry.size > 0, entry.size <= CommitBatch.comparedBytes,
            let needle = try? data.read(key, entry)
        else { return false }
        return needle.isExpired(at: volume.environment.now() / 1_000_000_000)
    }

    /// Writes a record whose data lies in a spool, after what is buffered.
    /// - Returns: its size field S and its append time.
    private mutating func append(
        _ write: Operation.Write, _ spool: Spool, _ offset: UInt64, _ now: UInt64
    ) throws(NeedleError) -> (size: UInt32, time: UInt64) {
        var record = ByteBuffer()
        let (size, headLength, time) = try Record.encode(
            (write.key, write.cookie), write.content, checksum: write.checksum,
            version: data.version, volumeTTL: data.superBlock.ttl, now: now, clock: clock,
            at: offset, into: &record)
        let length = data.length(size: size)
        try checkRoom(offset, length)
        flush()
        if let failure { throw failure }
        let bytes = record.readableBytesSpan
        let dataStart = offset + UInt64(headLength)
        do throws(DiskError) {
            try data.file.reserve(at: offset, length: length)
            try data.file.write(bytes.extracting(0..<headLength), at: offset)
            for start in stride(from: 0, to: spool.length, by: Int(CommitBatch.writebackBytes)) {
                let count = min(CommitBatch.writebackBytes, spool.length - start)
                try data.file.copy(
                    from: spool.file, at: start, to: dataStart + start, length: count)
                if mustSync || write.forceSync {
                    data.file.startWriteback(at: dataStart + start, length: count)
                }
            }
            try data.file.write(
                bytes.extracting(headLength..<bytes.byteCount), at: dataStart + spool.length)
            bufferStart = offset + length
        } catch {
            throw fail(error)
        }
        return (size, time)
    }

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
            bodies = []
            bodyBytes = 0
        } catch {
            fail(error)
        }
    }

    /// The bytes of `buffer` with the bodies between them.
    ///
    /// The memory stays where it is as long as the batch holds the buffers.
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

    /// After a failed write: the file is cut back to where the batch began, and nothing of it
    /// happened.
    @discardableResult
    private mutating func fail(_ error: DiskError) -> NeedleError {
        let reason = NeedleError(error)
        failure = reason
        data.runway.forget()
        do throws(DiskError) {
            try data.file.truncate(to: start)
            // else a power cut could bring the cut bytes back between those of the next batch
            try data.file.sync()
        } catch {
            volume.becomeReadOnly(
                "a failed write could not be rolled back (\(error)); restart after checking the disk"
            )
        }
        if !error.isNoSpace {
            volume.becomeReadOnly("writing failed (\(error)); restart after checking the disk")
        }
        return reason
    }

    /// Writes, syncs, publishes, answers.
    mutating func finish() {
        flush()
        let isChanged = position > start
        if failure == nil, isChanged && mustSync || forcesEarlier {
            if isChanged {
                data.runway.extend(data.file, group: start..<position, volume.environment.runway)
            }
            do throws(DiskError) {
                try volume.environment.syncTimes.measure { () throws(DiskError) in
                    try data.file.sync()
                }
            } catch {
                // what the system dropped is unknown: never try again as if nothing had happened
                failure = NeedleError(error)
                volume.becomeReadOnly("fsync failed (\(error)); restart after checking the disk")
            }
        }
        if failure == nil, isChanged { publish() }
        if buffer.capacity <= CommitBatch.keptBytes {
            var spare = ByteBuffer()
            swap(&spare, &buffer)
            volume.spare.withLock { $0 = spare }
        }
        for answer in answers { answer.give(failure) }
    }

    private func publish() {
        // each by itself: the closure would copy all of the batch
        let (end, isDirty) = (position, !mustSync)
        volume.state.withLock { [staged, lastRecord, counts] state in
            staged.forEach { state.recent.set($0, $1.entry) }
            state.forgetDamage(of: staged)
            state.end = end
            state.lastRecord = lastRecord
            let damagedBytes = state.counts.damagedBytes
            state.counts = counts
            // not the batch's to change, and it may have changed meanwhile
            state.counts.damagedBytes = damagedBytes
            state.isDirty = state.isDirty || isDirty
        }
    }
}
