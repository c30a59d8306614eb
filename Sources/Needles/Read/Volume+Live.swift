package import Model
import Locks

/// The live files in a range of a volume's keys, as far as their metadata describes them.
package struct LivePage: Sendable, Equatable {
    package struct File: Sendable, Equatable {
        package let id: FileID
        /// The stored size of the data, which in shards or objects includes the file's metadata.
        package let size: UInt64
        package let isChunkManifest: Bool
        /// Whether the file's data is known to be damaged.
        package let isDamaged: Bool
    }

    /// The live files, in key order.
    package var files: [File] = []
    /// Whether damage may hide a file, or what kind of file it is.
    package var isIncomplete = false
    /// The key at which to continue, or `nil` at the end.
    package var next: NeedleKey?
}

extension Volume {
    /// Scans up to `limit` index entries, starting at key `first`, and returns the live files.
    ///
    /// Blocks, but reads only metadata, and nothing from shards or objects.
    package func liveFiles(from first: NeedleKey, limit: Int) throws(NeedleError) -> LivePage {
        let (generation, entries) = try repairingIndex { () throws(NeedleError) in
            try page(first...NeedleKey.max, limit: limit, withSummaries: false)
        }
        let damage = state.withLock { $0.damage }
        var found = LivePage(isIncomplete: isIncomplete || lostBytes > 0 || hasDoubtfulKeys)
        for (key, entry) in entries where !entry.isDeleted {
            let isDamaged = damage[key] != nil
            guard let file = try generation.data.describe(key, entry, isDamaged: isDamaged)
            else {
                found.isIncomplete = true
                continue
            }
            guard !hasExpired(file.lifetime) else { continue }
            found.files.append(
                LivePage.File(
                    id: FileID(volume: id, key: key, cookie: file.cookie), size: file.size,
                    isChunkManifest: file.isChunkManifest, isDamaged: isDamaged))
        }
        found.next = entries.nextKey(afterPageOf: limit)
        return found
    }
}

extension DataFile {
    /// Reads what a record's metadata says about its file; returns `nil` if the metadata is
    /// damaged.
    fileprivate func describe(
        _ key: NeedleKey, _ entry: IndexEntry, isDamaged: Bool
    ) throws(NeedleError) -> (
        cookie: UInt32, size: UInt64, isChunkManifest: Bool, lifetime: Lifetime?
    )? {
        if let row = baseRow(key, entry) {
            guard let cookie = row.knownCookie else { return nil }
            return (cookie, UInt64(row.header.size), row.isChunkManifest, Lifetime(row))
        }
        // The flags of a damaged record are trusted only if the checksum of its metadata is right.
        if isDamaged, try verifiedFrame(of: key, entry)?.isEnvelope != false { return nil }
        guard let (needle, size) = try outline(key, entry) else { return nil }
        return (needle.cookie, size, needle.isChunkManifest, Lifetime(needle))
    }
}
