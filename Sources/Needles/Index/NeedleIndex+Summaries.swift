internal import Bytes
internal import LMDB
internal import Model
internal import Synchronization

/// Stores each file's summary (fingerprint and append time), the volume's digest and the list of
/// damaged files.
///
/// All three are kept in the existing `meta` table (`docs/reference/format.md`, index), because a
/// new table cannot be added on a full or read-only disk.
///
/// An earlier release may change the index without updating these values. To detect stale values,
/// each summary has a checksum that covers its index entry, and the digest has one that covers the
/// checkpoint.
extension NeedleIndex {
    /// The maximum number of summaries kept in memory when the index cannot be written.
    static let maximumUnsavedSummaries = 1 << 22

    private static let volumeDigestKey: UInt64 = 2
    private static let damagedKey: UInt64 = 3
    private static let summaryPrefix = UInt8(ascii: "f")

    /// Returns up to `limit` entries of a range in key order, with their summaries if valid.
    func summarizedPage(
        _ keys: ClosedRange<NeedleKey>, limit: Int
    ) throws(NeedleError) -> [KeyedEntry] {
        var found: [KeyedEntry] = []
        var damaged: NeedleKey?
        try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in
                (found, damaged) = ([], nil)
                try transaction.forEach(in: entries, from: keys.lowerBound) {
                    (key, value) throws(LMDBError) in
                    let entry = NeedleIndex.words(value).flatMap { IndexEntry($0, for: key) }
                    guard let entry, key >= found.last?.key ?? keys.lowerBound else {
                        damaged = key
                        return .stop
                    }
                    guard key <= keys.upperBound else { return .stop }
                    found.append((key, entry))
                    return found.count < limit ? .next : .stop
                }
                for place in found.indices {
                    let (key, entry) = found[place]
                    found[place].entry.summary = try summary(key, entry, transaction)
                }
            }
        }
        if let damaged {
            throw .index(volume, "the entry of needle \(hex(damaged)) in \(path) is damaged")
        }
        return found
    }

    /// The entry of a key with its summary, if that is valid.
    func summarizedEntry(_ key: NeedleKey) throws(NeedleError) -> IndexEntry? {
        try summarizedPage(key...key, limit: 1).first?.entry
    }

    /// Whether the summary of a key can be looked up without waiting for the disk.
    func isSummaryResident(_ key: NeedleKey) -> Bool {
        environment.isResident(key, prefix: NeedleIndex.summaryPrefix, in: meta)
    }

    /// Durably stores summaries, skipping entries that have changed since the caller read them.
    func storeSummaries(_ summarized: [KeyedEntry]) throws(NeedleError) {
        defer { noteChanged(summarized) }
        defer { stamp() }
        try attempt { () throws(LMDBError) in
            try environment.write { transaction throws(LMDBError) in
                for (key, entry) in summarized {
                    guard let stored = try transaction.value16(for: key, in: entries),
                        stored == entry.words(for: key)
                    else { continue }
                    try putSummary(key, entry, transaction)
                }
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

    func putSummary(
        _ key: NeedleKey, _ entry: IndexEntry, _ transaction: borrowing WriteTransaction
    ) throws(LMDBError) {
        guard let summary = entry.summary else { return }
        let name = NeedleIndex.summaryKey(key)
        var value = ByteBuffer(capacity: 20)
        value.writeInteger(summary.fingerprint)
        value.writeInteger(summary.stamp)
        value.writeInteger(NeedleIndex.check(key, entry, summary))
        try transaction.put(value.readableBytesSpan, for: name.readableBytesSpan, in: meta)
    }

    private func summary(
        _ key: NeedleKey, _ entry: IndexEntry, _ transaction: borrowing ReadTransaction
    ) throws(LMDBError) -> RecordSummary? {
        let name = NeedleIndex.summaryKey(key)
        let stored = try transaction.withValue(for: name.readableBytesSpan, in: meta) {
            (value) throws(LMDBError) -> RecordSummary? in
            guard let value, value.byteCount == 20,
                let (fingerprint, stamp) = NeedleIndex.words(value.extracting(0..<16))
            else { return nil }
            let check = unsafe value.unsafeLoadUnaligned(fromByteOffset: 16, as: UInt32.self)
            let summary = RecordSummary(fingerprint: fingerprint, stamp: stamp)
            return UInt32(bigEndian: check) == NeedleIndex.check(key, entry, summary)
                ? summary : nil
        }
        if let stored { return stored }
        let kept = unsavedSummaries.withLock { $0[key] }
        return kept?.isSameRecord(as: entry) == true ? kept?.summary : nil
    }

    private static func summaryKey(_ key: NeedleKey) -> ByteBuffer {
        var name = ByteBuffer(capacity: 9)
        name.writeInteger(summaryPrefix)
        name.writeInteger(key)
        return name
    }

    private static func check(
        _ key: NeedleKey, _ entry: IndexEntry, _ summary: RecordSummary
    ) -> UInt32 {
        var mixer = Mixer()
        mixer.add(key)
        mixer.add(entry.offset)
        mixer.add(UInt64(entry.size) << 8 | (entry.isDeleted ? 1 : 0))
        mixer.add(summary.fingerprint)
        mixer.add(summary.stamp)
        return UInt32(truncatingIfNeeded: mixer.value)
    }

    /// Returns the stored volume digest, or `nil` if it is missing or stale.
    func volumeDigest() throws(NeedleError) -> Digest? {
        try attempt { () throws(LMDBError) in
            try environment.read { (transaction) throws(LMDBError) -> Digest? in
                let bytes = try transaction.value(for: NeedleIndex.volumeDigestKey, in: meta)
                var value = ByteBuffer(bytes: bytes ?? [])
                guard
                    let (sum, files, stored) = value.readMultipleIntegers(
                        as: (UInt64, UInt64, UInt64).self)
                else { return nil }
                let digest = Digest(sum: sum, files: files)
                return try stored == check(digest, transaction) ? digest : nil
            }
        }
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
        mixer.add(text: try transaction.value(for: 0, in: meta))
        return mixer.value
    }

    /// Keys and offsets of the records that were known to be damaged at the last checkpoint.
    func damagedRecords() throws(NeedleError) -> [NeedleKey: UInt64] {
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
        return records
    }

    func putDamagedRecords(
        _ records: [NeedleKey: UInt64], _ transaction: borrowing WriteTransaction
    ) throws(LMDBError) {
        guard !records.isEmpty else {
            try transaction.delete(NeedleIndex.damagedKey, in: meta)
            return
        }
        var value = ByteBuffer()
        for (key, offset) in records.sorted(by: { $0.key < $1.key }) {
            value.writeMultipleIntegers(key, offset)
        }
        try transaction.put(value.readableBytesSpan, for: NeedleIndex.damagedKey, in: meta)
    }
}
