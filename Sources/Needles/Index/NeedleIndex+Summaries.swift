import Bytes
import LMDB
import Model
import Locks

/// Stores each file's summary (fingerprint and append time), the volume's digest and the list of
/// damaged files.
///
/// All three are kept in the existing `meta` table (`docs/internals/format.md`, index), because a
/// new table cannot be added on a full or read-only disk.
///
/// A stored index can have entries that were changed without these values. To detect stale values,
/// each summary has a checksum that covers its index entry, and the digest has one that covers the
/// checkpoint.
extension NeedleIndex {
    /// The maximum number of summaries kept in memory when the index cannot be written.
    static let maximumUnsavedSummaries = 1 << 22

    private static let volumeDigestKey: UInt64 = 2
    private static let damagedKey: UInt64 = 3

    /// Returns up to `limit` entries of a range in key order, with their summaries if valid.
    func summarizedPage(
        _ keys: ClosedRange<NeedleKey>, limit: Int
    ) throws(NeedleError) -> [KeyedEntry] {
        try page(keys, limit: limit, withSummaries: true)
    }

    /// Returns up to `limit` entries of a range in key order; their summaries double the cost.
    func page(_ keys: ClosedRange<NeedleKey>, limit: Int, withSummaries: Bool) throws(NeedleError)
        -> [KeyedEntry]
    {
        var (found, damaged) = try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in
                try storedPage(keys, limit: limit, withSummaries: withSummaries, transaction)
            }
        }
        if let damaged {
            throw .index(volume, "the entry of needle \(hex(damaged)) in \(path) is damaged")
        }
        if withSummaries { addUnsavedSummaries(to: &found) }
        return found
    }

    /// Returns entries with their stored summaries, and the key of a damaged one that ends them.
    func storedPage(
        _ keys: ClosedRange<NeedleKey>, limit: Int, withSummaries: Bool = true,
        _ transaction: borrowing ReadTransaction
    ) throws(LMDBError) -> (entries: [KeyedEntry], damaged: NeedleKey?) {
        var found: [KeyedEntry] = []
        // Growing a long page step by step would copy it twice, and fault in fresh memory.
        if keys.upperBound == .max { found.reserveCapacity(min(limit, NeedleIndex.buildBatch)) }
        let damaged = try transaction.withCursor(in: entries) {
            (cursor) throws(LMDBError) -> NeedleKey? in
            var least = keys.lowerBound
            var position = try cursor.seek(atOrAfter: least)
            while let record = position {
                guard let next = try NeedleIndex.verified(record), next.key >= least else {
                    return try record.key
                }
                guard next.key <= keys.upperBound else { break }
                found.append(next)
                guard found.count < limit else { break }
                least = next.key
                position = try cursor.next()
            }
            return nil
        }
        if withSummaries { try addStoredSummaries(to: &found, transaction) }
        return (found, damaged)
    }

    /// Gives entries in key order their summaries, where those are valid.
    func addSummaries(to entries: inout [KeyedEntry]) throws(NeedleError) {
        try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in
                try addStoredSummaries(to: &entries, transaction)
            }
        }
        addUnsavedSummaries(to: &entries)
    }

    private func addStoredSummaries(
        to entries: inout [KeyedEntry], _ transaction: borrowing ReadTransaction
    ) throws(LMDBError) {
        guard !entries.isEmpty else { return }
        try transaction.withCursor(in: meta) { cursor throws(LMDBError) in
            var rows = SummaryRows()
            for place in entries.indices {
                let (key, entry) = entries[place]
                entries[place].entry.summary = try rows.summary(key, entry, cursor)
            }
        }
    }

    private func addUnsavedSummaries(to entries: inout [KeyedEntry]) {
        guard hasUnsavedSummaries else { return }
        for (place, (key, entry)) in entries.enumerated() where entry.summary == nil {
            let kept = unsavedSummaries.withLock { $0[key] }
            if kept?.isSameRecord(as: entry) == true {
                entries[place].entry.summary = kept?.summary
            }
        }
    }

    /// The entry of a key with its summary, if that is valid.
    func summarizedEntry(_ key: NeedleKey) throws(NeedleError) -> IndexEntry? {
        try summarizedPage(key...key, limit: 1).first?.entry
    }

    /// Whether the summary of a key can be looked up without waiting for the disk.
    func isSummaryResident(_ key: NeedleKey) -> Bool {
        environment.isResident(key, prefix: SummaryRows.letter, in: meta)
    }

    /// Durably stores summaries in key order, skipping entries that have changed meanwhile.
    func storeSummaries(_ summarized: [KeyedEntry]) throws(NeedleError) {
        defer { noteChanged(summarized) }
        defer { markTrusted() }
        try attempt { () throws(LMDBError) in
            try environment.write { transaction throws(LMDBError) in
                var writer = try EntryWriter(self, transaction.reading)
                try writer.putSummaries(summarized, transaction)
                try writer.finish(transaction)
            }
        }
    }

    /// Whether some summaries are in memory only.
    var hasUnsavedSummaries: Bool { unsavedSummaries.withLock { !$0.isEmpty } }

    /// Keeps summaries in memory until the index is closed.
    func keepSummaries(_ summarized: [KeyedEntry]) throws(NeedleError) {
        defer { noteChanged(summarized) }
        let fit = unsavedSummaries.withLock { unsaved in
            guard unsaved.count + summarized.count <= NeedleIndex.maximumUnsavedSummaries else {
                return false
            }
            for (key, entry) in summarized { unsaved[key] = entry }
            return true
        }
        guard !fit else { return }
        throw .io(
            "volume \(volume): \(path) cannot be written, and the fingerprints of more than "
                + "\(NeedleIndex.maximumUnsavedSummaries) files are not kept in memory; make the "
                + "directory writable or free some space")
    }

    /// Returns the stored volume digest, or `nil` if it is missing or stale.
    func volumeDigest() throws(NeedleError) -> Digest? {
        try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in try volumeDigest(transaction) }
        }
    }

    func volumeDigest(_ transaction: borrowing ReadTransaction) throws(LMDBError) -> Digest? {
        let bytes = try transaction.value(for: NeedleIndex.volumeDigestKey, in: meta)
        var value = ByteBuffer(bytes: bytes ?? [])
        guard
            let (sum, files, stored) = value.readMultipleIntegers(as: (UInt64, UInt64, UInt64).self)
        else { return nil }
        let digest = Digest(sum: sum, files: files)
        return try stored == check(digest, transaction) ? digest : nil
    }

    /// Stores or removes the digest.
    ///
    /// Call this after storing the checkpoint, because the digest's checksum covers the checkpoint.
    func putVolumeDigest(
        _ digest: Digest?, _ transaction: borrowing WriteTransaction
    ) throws(LMDBError) {
        guard let digest, !hasUnsavedSummaries else {
            try transaction.delete(NeedleIndex.volumeDigestKey, in: meta)
            return
        }
        var value = ByteBuffer()
        value.writeMultipleIntegers(
            digest.sum, digest.files, try check(digest, transaction.reading))
        try transaction.put(value.readableBytesSpan, for: NeedleIndex.volumeDigestKey, in: meta)
    }

    private func check(
        _ digest: Digest, _ transaction: borrowing ReadTransaction
    ) throws(LMDBError) -> UInt64 {
        var mixer = Mixer()
        mixer.add(digest.sum)
        mixer.add(digest.files)
        mixer.add(text: try transaction.value(for: 0, in: meta).map { ByteBuffer(bytes: $0) })
        return mixer.value
    }

    /// Keys and offsets of the records that were known to be damaged at the last checkpoint.
    func damagedRecords() throws(NeedleError) -> DamageList.Saved {
        let bytes = try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in
                try transaction.value(for: NeedleIndex.damagedKey, in: meta)
            }
        }
        var value = ByteBuffer(bytes: bytes ?? [])
        var records: [NeedleKey: UInt64] = [:]
        while records.count < Volume.listedDamagedFiles,
            let (key, offset) = value.readMultipleIntegers(as: (UInt64, UInt64).self)
        {
            records[key] = offset
        }
        // A stored list can be truncated without having the mark, so a full one counts as truncated.
        return DamageList.Saved(
            offsets: records,
            isTruncated: value.readableBytes > 0 || records.count == Volume.listedDamagedFiles)
    }

    func putDamagedRecords(
        _ list: DamageList.Saved, _ transaction: borrowing WriteTransaction
    ) throws(LMDBError) {
        guard list != DamageList.Saved() else {
            try transaction.delete(NeedleIndex.damagedKey, in: meta)
            return
        }
        var value = ByteBuffer()
        for (key, offset) in list.offsets.sorted(by: { $0.key < $1.key }) {
            value.writeMultipleIntegers(key, offset)
        }
        if list.isTruncated { value.writeInteger(UInt8(1)) }
        try transaction.put(value.readableBytesSpan, for: NeedleIndex.damagedKey, in: meta)
    }
}
