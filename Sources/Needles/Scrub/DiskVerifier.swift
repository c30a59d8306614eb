import Bytes
import Log
import Model
import Platform
import Locks

/// Verifies records on disk, bypassing the page cache, and repairs damage that can be fixed without
/// another replica.
struct DiskVerifier {
    private let volume: Volume
    let data: DataFile
    /// A view of `data` that bypasses the page cache.
    let view: DataFile
    private let file: UncachedFile
    private let pacer: Pacer
    let isOver: @Sendable () -> Bool

    /// Creates a verifier for the first `end` bytes of `data`.
    init(
        _ volume: Volume, _ data: DataFile, end: UInt64, pacer: Pacer,
        isStopped: @escaping @Sendable () -> Bool
    ) {
        self.volume = volume
        self.data = data
        self.pacer = pacer
        isOver = { isStopped() || volume.committer.isClosed }
        file = UncachedFile(
            data.localFile, end: data.thin?.localOffset(end) ?? end, pacer: pacer, isOver: isOver)
        view = data.view(through: file)
    }

    private var isWritable: Bool {
        volume.state.withLock { $0.restrictions.againstReconciling == nil }
    }

    /// Returns whether a file is intact, given that a scan has already verified its data.
    ///
    /// `cursor` has just returned the record.
    func verify(_ record: ScannedRecord, _ entry: IndexEntry, from cursor: borrowing RecordCursor)
        throws(NeedleError) -> Bool
    {
        let key = record.header.id
        guard try isConfirmed(record, entry, cursor) else { return try verify(key, entry) }
        if volume.mayListDamage.load(ordering: .relaxed) {
            volume.noteIntact(key, at: entry.offset, isFromDisk: true)
        }
        return true
    }

    /// Returns whether a record's metadata matches its entry's check, and either a full four-byte
    /// metadata CRC or the fingerprint in the index.
    private func isConfirmed(
        _ record: ScannedRecord, _ entry: IndexEntry, _ cursor: borrowing RecordCursor
    )
        throws(NeedleError)
        -> Bool
    {
        if entry.check.contradicts(record.check) { return false }
        if record.metaCRC == .own, Record.padding(size: entry.size, version: data.version) >= 4 {
            return true
        }
        guard record.fault == nil else { return false }
        var summary = cursor.file(record)?.summary
        if summary == nil, let frame = try view.frame(at: entry.offset) {
            summary = try view.summary(of: frame)
        }
        guard let summary else { return false }
        return volume.matchesIndex(record.header.id, entry, in: data, summary)
    }

    /// Verifies a file on disk, and repairs it from the page cache if possible.
    ///
    /// If the file stays damaged, adds it to the volume's damage list and returns `false`. Damage
    /// to an expired file is ignored.
    func verify(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) -> Bool {
        guard var damage = try findDamage(key, entry), try !hasExpired(key, entry) else {
            volume.noteIntact(key, at: entry.offset, isFromDisk: true)
            return true
        }
        data.verified.distrust(at: entry.offset)
        if case .intact = try volume.verdict(key, entry, in: data) {
            if try rewrite(key, entry) {
                volume.noteIntact(key, at: entry.offset, isFromDisk: true)
                return true
            }
            damage.isIntactInCache = true
        }
        volume.noteDamage(key, damage, in: data)
        return false
    }

    private func findDamage(
        _ key: NeedleKey, _ entry: IndexEntry
    ) throws(NeedleError) -> Recovery.DamagedFile? {
        let verdict = try volume.verdict(key, entry, in: data, through: view)
        // A cancelled read must not be reported as damage.
        if isOver() { throw .closed(volume.id) }
        return if case .damaged(let file) = verdict { file } else { nil }
    }

    /// Returns whether a file has expired, in which case its damage does not matter.
    private func hasExpired(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) -> Bool {
        let now = volume.environment.trustedTime
        if let frame = try view.verifiedFrame(of: key, entry),
            let needle = StoredNeedle(withoutData: frame)
        {
            return needle.isDisposable(at: now)
        }
        return volume.isPastVolumeTTL(appendTime: entry.summary?.appendTime ?? 0, at: now)
    }

    /// Rewrites a record in place from the page cache, and returns whether it now verifies on disk.
    private func rewrite(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) -> Bool {
        guard isWritable else { return false }
        let end = entry.offset + data.length(size: entry.size)
        for start in stride(from: entry.offset, to: end, by: DataFile.verifyPiece) {
            let count = min(DataFile.verifyPiece, Int(end - start))
            guard let bytes = try? readBuffer(data.file, at: start, count: count),
                (try? data.file.write(bytes.readableBytesSpan, at: start)) != nil
            else { return false }
        }
        try volume.sync(data)
        file.forget()
        guard try findDamage(key, entry) == nil else { return false }
        report("needle \(hex(key)) was damaged on the disk, and was restored from memory")
        return true
    }

    /// Writes the superblock again if it is not the one that the volume was opened with.
    func repairSuperBlock() throws(NeedleError) {
        file.forget()
        let expected = data.thin?.table.header.bytes ?? ByteBuffer(bytes: data.superBlock.bytes)
        guard try readBuffer(file, at: 0, count: expected.readableBytes) != expected else { return }
        guard isWritable else {
            return report("its superblock is damaged, and cannot be written; move the volume")
        }
        try disk { () throws(DiskError) in
            try (data.thin?.local ?? data.file).write(expected.readableBytesSpan, at: 0)
        }
        try volume.sync(data)
        report("its superblock was damaged, and was restored from memory")
    }

    /// Writes the table of a thin replica again if it is damaged, which reads the whole base.
    func repairTable() throws(NeedleError) {
        guard let thin = data.thin else { return }
        guard isWritable else { return try (view.thin ?? thin).table.verify() }
        var pacer = volume.makePacer()
        let wasDamaged = try thin.repairTable(
            paths: volume.paths, on: volume.environment.disk, through: view.thin
        ) { (bytes) throws(NeedleError) in
            pacer.pay(Int(bytes), unless: isOver)
            if isOver() { throw .closed(volume.id) }
        }
        guard wasDamaged else { return }
        try volume.sync(data)
        report("its table was damaged, and was restored from the erasure-coded data")
    }

    /// Appends a new tombstone for each deleted file that has no intact one, so that an index
    /// rebuild cannot bring the file back.
    ///
    /// `deleted` maps each file's key to the offset from which to search for its tombstone.
    func repairTombstones(of deleted: [NeedleKey: UInt64]) throws(NeedleError) {
        guard let first = deleted.values.min(), isWritable,
            let end = volume.state.withLock({ $0.generation.data === data ? $0.end : nil })
        else { return }
        let whole = DiskVerifier(volume, data, end: end, pacer: pacer, isStopped: isOver)
        var cursor = RecordCursor(whole.view, from: max(first, data.baseSize), to: end, of: volume)
        var missing = deleted
        while !missing.isEmpty, let step = try cursor.next() {
            guard case .record(let record) = step, record.isDelete,
                (missing[record.header.id] ?? .max) <= record.offset
            else { continue }
            missing[record.header.id] = nil
        }
        guard !missing.isEmpty else { return }
        try volume.reconcile(missing.keys.sorted().map(ReconciledChange.repeatedDelete))
        report("wrote \(Quantity.count(missing.count, "damaged tombstone")) again")
    }

    private func report(_ text: String) {
        volume.environment.logger.warning("volume \(volume.id): scrub: \(text)")
    }
}
