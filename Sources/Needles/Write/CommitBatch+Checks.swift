internal import Bytes
internal import Model

/// What a change finds in its place, and whether it may replace that.
extension CommitBatch {
    /// Size of the largest record that is read to find out whether a write would change it.
    private static let comparedBytes: UInt32 = 256 << 10

    /// The newest entry of a key, and its cookie if that is known.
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
            // a summary that cannot be read costs the digest, not the change
            entry.summary = (try? volume.summarizedEntry(key))?.summary
        }
        return (entry, try data.cookie(key, entry))
    }

    /// Whether a cookie is that of a needle; the seal tells where the stored one is damaged.
    func isCookie(
        _ cookie: UInt32, of key: NeedleKey, _ old: (entry: IndexEntry, cookie: UInt32?)
    ) -> Bool {
        guard let stored = old.cookie, stored != cookie else { return true }
        return staged[key] == nil && data.isCookieDamaged(old.entry, by: stored ^ cookie)
    }

    /// Asks a condition about the needle that is there.
    func check(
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
    func unchanged(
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

    func isExpired(_ key: NeedleKey, _ entry: IndexEntry) -> Bool {
        guard entry.size > 0, entry.size <= CommitBatch.comparedBytes,
            let needle = try? data.read(key, entry)
        else { return false }
        return needle.isExpired(at: volume.environment.now() / 1_000_000_000)
    }
}
