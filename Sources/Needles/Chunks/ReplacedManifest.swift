package import Model

/// An overwritten file that may be a ``ChunkManifest``, whose chunks would then be left without one.
///
/// This keeps the data file open, so it should not outlive the request.
package final class ReplacedManifest: Sendable, Equatable {
    private let key: NeedleKey
    private let cookie: UInt32
    private let old: IndexEntry
    private let new: IndexEntry
    private let data: DataFile
    private let volume: Volume

    /// Returns `nil` if the old file is known to be no manifest; the records from `writtenEnd` on are unwritten.
    ///
    /// This runs in a commit, so it looks only at a small local record, whose header has just been read.
    init?(
        _ key: NeedleKey, cookie: UInt32, from old: IndexEntry, to new: IndexEntry,
        in data: DataFile, of volume: Volume, writtenEnd: UInt64
    ) {
        guard !old.isDeleted else { return nil }
        if old.offset < writtenEnd, old.size <= Volume.largeBodyBytes, !data.isInBase(old),
            (try? data.isChunkManifest(key, cookie: cookie, old)) == false
        {
            return nil
        }
        self.key = key
        self.cookie = cookie
        self.old = old
        self.new = new
        self.data = data
        self.volume = volume
    }

    package var id: FileID { FileID(volume: volume.id, key: key, cookie: cookie) }

    /// Returns the old file's chunks, except those that the new or the present version lists; blocks.
    package func unusedChunks() throws -> [FileID] {
        guard try data.isChunkManifest(key, cookie: cookie, old) else { return [] }
        let listed = try data.read(key, old).chunks()
        // These reads verify their records, so that damage cannot pass for a file without chunks.
        var kept = Set(try data.read(key, new).chunks() + [id])
        // A concurrent upload may have based its manifest on the old one too.
        if let (generation, present) = try volume.locateRepairing(key), !present.isDeleted,
            !present.isSameRecord(as: new) || generation.data !== data
        {
            kept.formUnion(try generation.data.read(key, present).chunks())
        }
        return listed.filter { !kept.contains($0) }
    }

    package static func == (first: ReplacedManifest, second: ReplacedManifest) -> Bool {
        first === second
    }
}
