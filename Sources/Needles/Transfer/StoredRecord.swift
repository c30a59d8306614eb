import Bytes
package import Model
import Platform
import Locks

/// A handle to the newest record of a file, for sending to another replica.
///
/// The handle stays valid if the file is changed or the volume is compacted.
package struct StoredRecord: Sendable {
    /// The result of looking up and verifying a record.
    package enum Lookup: Sendable {
        case intact(StoredRecord)
        /// The file is unknown, deleted or certainly expired.
        case absent
        case damaged(RecordRemains)

        package var intact: StoredRecord? {
            if case .intact(let record) = self { record } else { nil }
        }
    }

    let data: DataFile
    let entry: IndexEntry
    /// The whole record, if it has been downloaded.
    var loaded: ByteBuffer?
    /// The append time in Unix nanoseconds (`appendTime`) and the CRC-32C of the data (`checksum`).
    ///
    /// Both are 0 in a handle from ``Volume/unverifiedRecord(_:)``.
    package fileprivate(set) var appendTime: UInt64 = 0
    package fileprivate(set) var checksum: UInt32 = 0

    /// The format version of the record's data file.
    package var version: UInt8 { data.version }
    /// The length of the whole record in bytes.
    package var length: UInt64 { data.length(size: entry.size) }

    /// Reads up to `limit` bytes, starting at `offset` within the record.
    ///
    /// Blocks.
    package func bytes(from offset: UInt64, limit: Int) throws(NeedleError) -> [UInt8] {
        guard offset < length else { return [] }
        let count = Int(min(length - offset, UInt64(limit)))
        if let bytes = loaded?.getSlice(at: Int(offset), length: count) {
            return Array(bytes.readableBytesView)
        }
        let bytes = try readBuffer(data.file, at: entry.offset + offset, count: count)
        // The last record of a data file may lack its padding.
        return Array(bytes.readableBytesView) + repeatElement(0, count: count - bytes.readableBytes)
    }
}

extension Volume {
    /// Locates a file's record without reading it, or returns `nil` if it is unknown or deleted.
    ///
    /// May wait for the disk.
    package func unverifiedRecord(_ key: NeedleKey) throws(NeedleError) -> StoredRecord? {
        guard let (generation, entry) = try locateRepairing(key), !entry.isDeleted else {
            return nil
        }
        return StoredRecord(data: generation.data, entry: entry)
    }

    /// Reads the newest record of a file, and verifies its checksum and, if the index has one, its
    /// fingerprint.
    ///
    /// Blocks. A corrupt or unreadable record is added to ``damagedKeys``.
    package func storedRecord(_ key: NeedleKey) throws(NeedleError) -> StoredRecord.Lookup {
        guard let record = try unverifiedRecord(key) else { return .absent }
        return try verified(record, of: key)
    }

    func verified(_ record: StoredRecord, of key: NeedleKey) throws(NeedleError)
        -> StoredRecord.Lookup
    {
        var record = record
        let data = record.data
        let entry = record.entry
        switch try verdict(key, entry, in: data, bytes: record.loaded) {
        case .intact(let needle):
            record.appendTime = needle.appendedAtNanoseconds
            record.checksum = needle.checksum
            return isDisposable(needle) ? .absent : .intact(record)
        case .damaged(let damage):
            noteDamage(key, damage, in: data)
            return try data.skippingBadSectors { data throws(NeedleError) in
                .damaged(try data.remains(of: entry))
            }
        }
    }

    /// Returns whether a file is live and intact; a base is taken to be intact, and is not read.
    ///
    /// Blocks.
    package func hasIntactFile(_ key: NeedleKey) throws(NeedleError) -> Bool {
        if let record = try unverifiedRecord(key), record.data.isInBase(record.entry) {
            // A damaged table must not make the answer depend on the base, which may be gone.
            guard let row = record.data.baseRow(key, record.entry) else { return true }
            return !row.isDamaged && !row.isDisposable(at: environment.trustedTime)
        }
        return try storedRecord(key).intact != nil
    }

    /// Returns whether a file appended at `appendTime` is intact and will not expire within
    /// `seconds`.
    ///
    /// Blocks.
    package func outlives(_ key: NeedleKey, appendTime: UInt64, seconds: UInt64) throws(NeedleError)
        -> Bool
    {
        let then = wallSeconds + seconds
        guard !isPastVolumeTTL(appendTime: appendTime, at: TrustedTime(seconds: then)),
            let record = try unverifiedRecord(key)
        else { return false }
        if let row = record.data.baseRow(key, record.entry) { return !row.isExpired(at: then) }
        guard case .intact(let needle) = try verdict(key, record.entry, in: record.data)
        else { return false }
        return !needle.isExpired(at: then)
    }

    /// Returns whether the volume's TTL has elapsed between `appendTime` (ns) and `time`.
    func isPastVolumeTTL(appendTime: UInt64, at time: TrustedTime) -> Bool {
        let ttl = confirmedTTL
        return !ttl.isNone && appendTime > 0
            && time.seconds > time.latest(appendTime / 1_000_000_000) + ttl.seconds
    }

    /// Returns whether the file exists and is not known to have expired.
    ///
    /// Blocks.
    package func isUnexpired(_ key: NeedleKey) throws(NeedleError) -> Bool {
        guard let record = try unverifiedRecord(key) else { return false }
        if let row = record.data.baseRow(key, record.entry) {
            return !row.isDisposable(at: environment.trustedTime)
        }
        // Only a file with a TTL needs to be read.
        guard (try? record.data.frame(at: record.entry.offset))?.fields?.ttl.isNone == false,
            let needle = try? record.data.read(key, record.entry)
        else { return true }
        return !isDisposable(needle)
    }

    private func isDisposable(_ needle: StoredNeedle) -> Bool {
        !needle.ttl.isNone && needle.isDisposable(at: environment.trustedTime)
    }
}
