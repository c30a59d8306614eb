import Glibc
import LMDB
import Model
import Locks

/// Detects an index that was copied, restored or edited since this server last wrote it.
///
/// LMDB has no page checksums, and a copy taken during writes mixes pages of several transactions.
/// Verifying every index at startup would be too slow. Instead, each commit saves the index file's
/// ctime, which programs cannot set, as the mtime of the lock file. This saved time is the *trust
/// mark*. An index that does not match its trust mark is
/// verified in full, once.
extension NeedleIndex {
    /// The key in the `meta` table of the entry sum: the sum of the hashes of all index entries.
    ///
    /// A stored checkpoint can be newer than the sum. The sum is therefore stored with the
    /// checkpoint's checksum, and ignored if that checksum no longer matches.
    private static let entrySumKey: UInt64 = 1

    /// Opens an existing index, and verifies it unless its ctime matches the trust mark.
    ///
    /// With `verifiesPages`, its structure is verified in any case.
    static func openVerified(volume: VolumeID, path: String, verifiesPages: Bool = false)
        throws(NeedleError) -> NeedleIndex
    {
        let changed = times(of: path)?.changed
        let isUntouched = changed != nil && changed.map(note) == times(of: path + "-lock")?.modified
        let index = try NeedleIndex(
            volume: volume, path: path, verifiesPages: verifiesPages || !isUntouched)
        do throws(NeedleError) {
            if !isUntouched { try index.verifyEntries() }
        } catch {
            index.close()
            throw error
        }
        index.markTrusted()
        return index
    }

    /// Writes the trust mark, to record that the file is valid in its current state.
    ///
    /// This is best effort: without a trust mark, the next startup verifies the file.
    func markTrusted() {
        if let changed = NeedleIndex.markTrusted(path) { markedAt.withLock { $0 = changed } }
    }

    /// Writes the trust mark of the file at `path`, and returns the ctime that it stands for.
    @discardableResult
    static func markTrusted(_ path: String) -> FileTime? {
        guard let changed = times(of: path)?.changed else { return nil }
        let lock = path + "-lock"
        let time = timespec(tv_sec: NeedleIndex.note(changed).seconds, tv_nsec: changed.nanoseconds)
        // Do not open the lock file: closing any descriptor of it would drop LMDB's locks.
        _ = unsafe mknod(lock, S_IFREG | 0o644, 0)
        _ = unsafe utimensat(AT_FDCWD, lock, [time, time], 0)
        return changed
    }

    /// Writes the trust mark again, provided that the index has not changed since the last one.
    ///
    /// Another process that reads the index modifies the lock file, and so overwrites the mtime
    /// that holds the trust mark.
    func renewTrustMark() {
        guard let last = markedAt.withLock({ $0 }), NeedleIndex.times(of: path)?.changed == last
        else {
            return
        }
        markTrusted()
    }

    /// Returns the trust mark for a ctime: the time one minute earlier.
    ///
    /// Without the offset, an index and lock file that were copied together could match by
    /// accident.
    private static func note(_ changed: FileTime) -> FileTime {
        FileTime(timespec(tv_sec: changed.seconds - 60, tv_nsec: changed.nanoseconds))
    }

    private static func times(of path: String) -> (changed: FileTime, modified: FileTime)? {
        var status = stat()
        guard unsafe stat(path, &status) == 0 else { return nil }
        return (FileTime(status.st_ctim), FileTime(status.st_mtim))
    }

    /// Checks every entry against its own checksum, and the sum of all entry hashes against the
    /// entry sum.
    private func verifyEntries() throws(NeedleError) {
        var sum: UInt64 = 0
        try forEach { (key, entry) throws(NeedleError) in
            guard let entry else {
                throw .index(volume, "the entry of needle \(hex(key)) has a wrong checksum")
            }
            sum &+= NeedleIndex.hash(key, entry.words(for: key))
        }
        let stored = try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in try digest(transaction) }
        }
        if let stored {
            guard stored != sum else { return }
            throw .index(
                volume, "its entries do not match its checkpoint; was it copied while in use?")
        }
        // This index has no valid entry sum, so it gets one if it is writable.
        try? environment.write { transaction throws(LMDBError) in
            try store(digest: sum, transaction)
        }
        environment.rest()
    }

    /// Returns the stored entry sum, or `nil` if it is missing or belongs to another checkpoint.
    func digest(_ transaction: borrowing ReadTransaction) throws(LMDBError) -> UInt64? {
        if try isBlank(transaction) { return 0 }
        guard let (sum, owner) = try transaction.value16(for: NeedleIndex.entrySumKey, in: meta),
            try owner == checkpointHash(transaction)
        else { return nil }
        return sum
    }

    /// Returns whether the index has neither an entry nor a checkpoint.
    func isBlank(_ transaction: borrowing ReadTransaction) throws(LMDBError) -> Bool {
        guard try transaction.statistics(of: entries).entries == 0 else { return false }
        return try transaction.value(for: 0, in: meta) == nil
    }

    /// Stores the entry sum together with the checksum of the stored checkpoint.
    ///
    /// Call this after storing the checkpoint.
    func store(digest: UInt64, _ transaction: borrowing WriteTransaction) throws(LMDBError) {
        let owner = try checkpointHash(transaction.reading)
        try transaction.put16(digest, owner, for: NeedleIndex.entrySumKey, in: meta)
    }

    /// Returns the checksum of the stored checkpoint (its last four bytes), or 0 if there is no
    /// checkpoint.
    func checkpointHash(
        _ transaction: borrowing ReadTransaction
    ) throws(LMDBError) -> UInt64 {
        (try transaction.value(for: 0, in: meta) ?? []).suffix(4).reduce(0) { $0 << 8 | UInt64($1) }
    }

    /// Returns an entry's contribution to the entry sum.
    static func hash(_ key: NeedleKey, _ words: (UInt64, UInt64)) -> UInt64 {
        let mixed = (key ^ words.0) &* 0x9e37_79b9_7f4a_7c15 &+ words.1
        return (mixed ^ mixed >> 32) &* 0x9e37_79b9_7f4a_7c15
    }
}

/// A timestamp of a file.
struct FileTime: Equatable, Sendable {
    let seconds: Int
    let nanoseconds: Int

    init(_ time: timespec) {
        seconds = time.tv_sec
        nanoseconds = time.tv_nsec
    }
}
