import Bytes
package import Model
import Synchronization

/// A deleted file whose data is still in the volume, because compaction has not removed it yet.
package struct DeletedFile: Sendable, Equatable {
    package let id: FileID
    /// The stored size of the file's data, in bytes.
    package let size: UInt64
    package let name: String
    package let isChunkManifest: Bool
    /// The time of the delete in Unix seconds; `nil` if the index does not record it.
    package let deletedAt: UInt64?
}

extension Volume {
    /// Scans up to `limit` index entries, starting at key `first`, and returns the deleted files.
    ///
    /// `next` is the key at which to continue, or `nil` at the end. Expired files and files with a
    /// damaged header are left out. Blocks, but reads only metadata.
    package func deletedFiles(
        from first: NeedleKey, limit: Int
    ) throws(NeedleError) -> (files: [DeletedFile], next: NeedleKey?) {
        let (generation, entries) = try repairingIndex { () throws(NeedleError) in
            try summarizedPage(first...NeedleKey.max, limit: limit)
        }
        var files: [DeletedFile] = []
        for (key, entry) in entries where entry.isDeleted {
            guard let (needle, size) = try generation.data.outline(key, entry),
                !hasExpired(needle)
            else { continue }
            let appendTime = entry.summary?.appendTime ?? 0
            files.append(
                DeletedFile(
                    id: FileID(volume: id, key: key, cookie: needle.cookie), size: size,
                    name: needle.name.map { String(buffer: $0) } ?? "",
                    isChunkManifest: needle.isChunkManifest,
                    deletedAt: appendTime == 0 ? nil : appendTime / 1_000_000_000))
        }
        return (files, entries.nextKey(afterPageOf: limit))
    }

    /// Returns the newest version of a file, even if the file was deleted.
    ///
    /// Returns `nil` if the key is unknown, the file has expired, or `cookie` does not match.
    /// Throws if the record is damaged. Blocks.
    package func lastVersion(
        _ key: NeedleKey, cookie: UInt32, extent: ReadExtent = .whole
    ) throws(NeedleError) -> (needle: StoredNeedle, isDeleted: Bool)? {
        if let live = try read(key, cookie: cookie, streamsBase: false, extent: extent) {
            return (live, false)
        }
        return try read(
            key, cookie: cookie, includeDeleted: true, streamsBase: false, extent: extent
        ).map { ($0, true) }
    }

    /// Returns the content for writing a needle again; a large body is copied to a temporary file.
    ///
    /// Blocks.
    package func content(restoring needle: StoredNeedle) throws(NeedleError) -> NeedleContent {
        let body: NeedleContent.Body
        switch needle.body {
        case .bytes(let bytes): body = .bytes(bytes)
        case .file(let file):
            let spool = try makeSpool()
            for start in stride(from: 0, to: file.length, by: DataFile.verifyPiece) {
                try spool.append(try file.read(at: start, count: DataFile.verifyPiece))
            }
            body = .spool(spool)
        }
        var content = NeedleContent(copying: needle, body: body)
        // Store the decoded name, content type and custom metadata instead of their raw bytes.
        // Other replicas receive the decoded text, and all replicas must store the same bytes.
        content.verbatim = nil
        return content
    }
}

extension [KeyedEntry] {
    /// Returns the key at which the page after this one begins, or `nil` if this is the last.
    func nextKey(afterPageOf limit: Int) -> NeedleKey? {
        last.flatMap { count < limit || $0.key == .max ? nil : $0.key + 1 }
    }
}

extension DataFile {
    /// Reads a needle's metadata and data length; returns `nil` if they do not match the entry.
    func outline(
        _ key: NeedleKey, _ entry: IndexEntry
    ) throws(NeedleError) -> (needle: StoredNeedle, size: UInt64)? {
        if let needle = try TierTail(key, entry, in: self)?.read() {
            return (needle, needle.length)
        }
        guard entry.size > Record.emptyFileSize else {
            guard case .intact(let needle) = try verify(key, entry) else { return nil }
            return (needle, needle.length)
        }
        guard let frame = try frame(at: entry.offset), frame.header.id == key,
            frame.header.size == entry.size, !frame.check.contradicts(entry.check),
            let needle = StoredNeedle(withoutData: frame)
        else { return nil }
        return (needle, UInt64(frame.data.count))
    }
}
