internal import Bytes
package import Model
internal import Synchronization

/// The newest record of a file, for another replica; neither later changes nor a compaction alter it.
package struct StoredRecord: Sendable {
    /// What a volume can give of a file.
    package enum Lookup: Sendable {
        case intact(StoredRecord)
        /// Unknown, deleted or expired.
        case absent
        case damaged(RecordRemains)

        package var intact: StoredRecord? {
            if case .intact(let record) = self { record } else { nil }
        }
    }

    fileprivate let data: DataFile
    fileprivate let entry: IndexEntry
    /// Its append time in unix nanoseconds, and the CRC-32C of its data; 0 unless it was verified.
    package fileprivate(set) var stamp: UInt64 = 0, checksum: UInt32 = 0

    /// The format version of its data file.
    package var version: UInt8 { data.version }
    /// Bytes of the whole record.
    package var length: UInt64 { data.length(size: entry.size) }

    /// Up to `limit` of its bytes from an offset on.
    ///
    /// Blocks.
    package func bytes(from offset: UInt64, limit: Int) throws(NeedleError) -> [UInt8] {
        guard offset < length else { return [] }
        let count = Int(min(length - offset, UInt64(limit)))
        let bytes = try readBuffer(data.file, at: entry.offset + offset, count: count)
        // the last record of a file may lack its padding
        return Array(bytes.readableBytesView) + repeatElement(0, count: count - bytes.readableBytes)
    }
}

extension Volume {
    /// Where the newest record of a file lies, without reading it; `nil` if the key is unknown or deleted.
    ///
    /// May wait for the disk.
    package func unverifiedRecord(_ key: NeedleKey) throws(NeedleError) -> StoredRecord? {
        guard let (generation, entry) = try locateRepairing(key), !entry.isDeleted else {
            return nil
        }
        return StoredRecord(data: generation.data, entry: entry)
    }

    /// Reads all of the newest record of a file, and checks it against its fingerprint if it has one.
    ///
    /// Blocks. Damage is added to ``damagedKeys``; a record that the disk cannot read is damaged.
    package func storedRecord(_ key: NeedleKey) throws(NeedleError) -> StoredRecord.Lookup {
        guard var record = try unverifiedRecord(key) else { return .absent }
        let (data, entry) = (record.data, record.entry)
        switch try verdict(key, entry, in: data) {
        case .intact(let needle):
            (record.stamp, record.checksum) = (needle.appendedAtNanoseconds, needle.checksum)
            return isExpired(needle) ? .absent : .intact(record)
        case .damaged(let damage):
            noteDamage(key, damage, in: data)
            let remains = try? data.remains(of: entry)
            return .damaged(remains ?? RecordRemains(checksums: [], length: record.length))
        }
    }

    /// Whether the record of a file, which was appended at `stamp`, is intact and outlives the next `seconds`.
    ///
    /// Blocks.
    package func outlives(_ key: NeedleKey, stamp: UInt64, seconds: UInt64) throws(NeedleError)
        -> Bool
    {
        let then = wallSeconds + seconds
        guard !isPastVolumeTTL(stamp: stamp, at: then), let record = try unverifiedRecord(key),
            case .intact(let needle) = try verdict(key, record.entry, in: record.data)
        else { return false }
        return !needle.isExpired(at: then)
    }

    /// Whether the volume's TTL, counted from an append time, is over at a time in unix seconds.
    func isPastVolumeTTL(stamp: UInt64, at time: UInt64) -> Bool {
        let ttl = state.withLock { $0.generation.data.superBlock.ttl }
        return !ttl.isNone && stamp > 0 && time > stamp / 1_000_000_000 + ttl.seconds
    }

    /// Whether there is a file of that key whose time to live is not known to be over.
    ///
    /// Blocks.
    package func isUnexpired(_ key: NeedleKey) throws(NeedleError) -> Bool {
        guard let record = try unverifiedRecord(key) else { return false }
        // only a file with a TTL is worth reading
        guard (try? record.data.frame(at: record.entry.offset))?.fields?.ttl.isNone == false,
            let needle = try? record.data.read(key, record.entry)
        else { return true }
        return !isExpired(needle)
    }

    private func isExpired(_ needle: StoredNeedle) -> Bool {
        !needle.ttl.isNone && needle.isExpired(at: environment.now() / 1_000_000_000)
    }
}
