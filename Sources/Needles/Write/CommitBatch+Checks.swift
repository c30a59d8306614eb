import Bytes
import Model
import Locks

/// Checks of a change against the existing needle of its key.
extension CommitBatch {
    /// The size of the largest record that is read to check for an identical write or an expired
    /// TTL.
    static let comparedBytes: UInt32 = 256 << 10

    /// Returns the newest entry of a key, including changes in this batch, and its cookie if known.
    ///
    /// With `forWriting`, a miss caches the range of unused keys around `key`, so that writing a
    /// run of new keys needs only one index search.
    func existing(
        _ key: NeedleKey, forWriting: Bool = false
    ) throws(NeedleError) -> (entry: IndexEntry, cookie: UInt32?)? {
        if let known = staged[key] { return (known.entry, known.cookie) }
        guard key <= counts.maxKey,
            var entry = try volume.locateRepairing(key, forWriting: forWriting)?.1
        else {
            return nil
        }
        if entry.summary == nil, !entry.isDeleted, tally?.includes(key) == true {
            // The old file's fingerprint must be subtracted from the volume's ``Digest``, so load
            // the summary that contains it. If the summary cannot be read, the digest is discarded
            // and the change still succeeds.
            entry.summary = (try? volume.summarizedEntry(key))?.summary
        }
        if data.isInBase(entry) { return (entry, data.baseRow(key, entry)?.knownCookie) }
        // A file in a bad sector must be replaceable, like one whose header is corrupt.
        return try data.skippingBadSectors { [entry] data throws(NeedleError) in
            (entry, try data.cookie(key, entry))
        }
    }

    /// Returns whether a request with `cookie` may overwrite or delete the existing needle `old`.
    ///
    /// The cookies must match, unless the stored cookie is unknown or may have been altered by
    /// damage to its record.
    func isCookie(
        _ cookie: UInt32, of key: NeedleKey, _ old: (entry: IndexEntry, cookie: UInt32?)
    ) -> Bool {
        guard let stored = old.cookie, stored != cookie else { return true }
        return staged[key] == nil && data.isCookieDamaged(old.entry, by: stored ^ cookie)
    }

    /// Throws unless the existing needle satisfies `condition`; an expired one counts as absent.
    func check(
        _ condition: NeedleCondition, _ key: NeedleKey, _ entry: IndexEntry?
    ) throws(NeedleError) {
        var needle: StoredNeedle?
        if let entry, !entry.isDeleted {
            // A needle staged in this batch cannot be read yet, so the caller must retry.
            guard staged[key] == nil else { throw .overloaded(volume.id) }
            let stored = try data.read(key, entry)
            if !volume.hasExpired(stored) { needle = stored }
        }
        guard condition(needle) else { throw .conditionFailed(volume.id, key) }
    }

    /// Returns whether a file is live, and is not an intact version that a client may just have written.
    ///
    /// A client's write never goes to a thin replica's base, so a record there needs no read.
    func mayBeDamaged(_ key: NeedleKey, _ entry: IndexEntry) -> Bool {
        guard !entry.isDeleted, staged[key] == nil else { return false }
        return data.isInBase(entry) || volume.state.withLock { $0.damage[key] != nil }
            || (try? data.read(key, entry)) == nil
    }

    /// Returns a receipt if the write is identical to the stored needle and can be skipped.
    ///
    /// A write with a TTL is never skipped, because it restarts the TTL. Nor is one that replaces
    /// a damaged record.
    func unchanged(
        _ write: Operation.Write, _ entry: IndexEntry
    ) throws(NeedleError) -> WriteReceipt? {
        // The size checks avoid reading a record that cannot match. A record's size field covers
        // the data, its 4-byte length, and the metadata fields.
        guard data.superBlock.ttl.isNone, write.content.ttl.isNone,
            case .bytes(let bytes) = write.content.body, bytes.readableBytes > 0,
            entry.size >= bytes.readableBytes,
            Int(entry.size) - bytes.readableBytes <= Record.longestFields + 4,
            entry.size <= CommitBatch.comparedBytes,
            let old = try? data.read(write.key, entry, inMemory: true),
            old.checksum == write.checksum, old.cookie == write.cookie,
            volume.state.withLock({ $0.damage[write.key] == nil }),
            case .bytes(let stored) = old.body, stored == bytes, old.ttl.isNone,
            old.isCompressed == write.content.isCompressed,
            old.isChunkManifest == write.content.isChunkManifest,
            old.name.map({ String(buffer: $0) }) == write.content.name,
            old.mime.map({ String(buffer: $0) }) == write.content.mime,
            old.pairs.map({ String(buffer: $0) }) == write.content.pairs,
            write.content.lastModified == nil || write.content.lastModified == old.lastModified,
            !volume.recordsEveryChange
        else { return nil }
        return WriteReceipt(
            recordSize: entry.size, checksum: write.checksum, isUnchanged: true)
    }

    /// Returns whether a file has expired, so that a delete has nothing to do.
    ///
    /// A large file is examined only for a conditional change, to keep plain deletes cheap.
    func isExpired(_ key: NeedleKey, _ entry: IndexEntry, isConditional: Bool) -> Bool {
        guard entry.size > 0, entry.size <= CommitBatch.comparedBytes || isConditional,
            let needle = try? data.read(key, entry)
        else { return false }
        return volume.staysExpired(Lifetime(needle))
    }
}
