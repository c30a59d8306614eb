import BucketMessages
import Bytes
import LMDB
package import Model
package import Needles

extension StoredNeedle {
    /// Returns a verified part of the file; blocks if the file is large.
    func bytes(at offset: UInt64, count: UInt64) throws -> ByteBuffer {
        let part: ByteBuffer? =
            switch body {
            // A gateway never stores a file compressed.
            case _ where offset + count > length || isCompressed: nil
            case .bytes(let bytes):
                bytes.getSlice(at: bytes.readerIndex + Int(offset), length: Int(count))
            case .file(let file): try file.readAlone(offset..<offset + count)
            }
        guard let part, part.readableBytes == count else {
            throw BucketError(
                .failed, "file \(String(id, radix: 16)) is not the one that was stored")
        }
        return part
    }
}

extension FileBody {
    /// Reads a range, and announces it so that a tiered volume fetches nothing beyond it.
    fileprivate func readAlone(_ range: Range<UInt64>) throws -> ByteBuffer {
        expectReads(of: [range])
        return try read(at: range.lowerBound, count: range.count)
    }
}

extension NameRecord {
    init(stored needle: StoredNeedle) throws {
        try self.init(decoding: needle.bytes(at: 0, count: needle.length))
    }
}

extension Volume {
    /// Returns a small, live file if that needs no wait for the disk.
    ///
    /// Swift 6.3's optimizer crashes if this, or the next method, is inlined into an async function.
    @inline(never)
    func cachedFile(_ key: NeedleKey, cookie: UInt32) -> ByteBuffer? {
        guard case .found(let needle)? = try? readCached(key, cookie: cookie), !needle.isCompressed,
            case .bytes(let bytes) = needle.body
        else { return nil }
        return bytes
    }

    /// Returns whether a key has no record, if that shows without a wait for the disk.
    @inline(never)
    func isKnownToLack(_ key: NeedleKey) -> Bool {
        // A read also finds nothing if the cookie is damaged, so the index is asked as well. The first
        // lookup has found it in memory, so the second does not block.
        guard case .notFound? = try? readCached(key, cookie: RecordKey.cookie) else { return false }
        let mayExist = (try? isLive(key)) ?? true
        return !mayExist
    }

    /// Returns whether a backup may write one file of a bucket; blocks.
    ///
    /// Chunks never change. An older record may name deleted chunks, so it replaces only a damaged one.
    package func takesRestoredBucketFile(_ key: NeedleKey) -> Bool {
        switch kind {
        case .files: false
        case .bucketData: true
        case .bucketNames: hasDamagedRecord(key)
        }
    }

    func hasDamagedRecord(_ key: NeedleKey) -> Bool {
        do {
            _ = try record(key).map(NameRecord.init(stored:))
            return false
        } catch {
            return isDamage(error, of: key)
        }
    }

    /// Returns whether a read has failed because of damage, which includes a bad sector that a scrub has confirmed.
    func isDamage(_ error: any Error, of key: NeedleKey) -> Bool {
        if case NeedleError.io = error {
            damagedKeys.contains(key)
        } else {
            BucketError(error).kind == .failed
        }
    }

    /// Reads the file of a record; blocks.
    func record(_ key: NeedleKey) throws -> StoredNeedle? {
        if let needle = try read(key, cookie: RecordKey.cookie) { return needle }
        // Damage to a cookie must not make the record look absent.
        guard let stored = try cookie(of: key), stored.cookie != RecordKey.cookie else {
            return nil
        }
        throw BucketError(.failed, "record \(String(key, radix: 16)) in volume \(id) is damaged")
    }
}

extension BucketError {
    /// Classifies an error of work that has changed no name.
    init(_ error: any Error) {
        switch error {
        case let error as BucketError: self = error
        case NeedleError.readOnly, NeedleError.diskFull, NeedleError.volumeFull, LMDBError.diskFull:
            self.init(.full, "\(error)")
        case NeedleError.damaged, NeedleError.cookieMismatch: self.init(.failed, "\(error)")
        default: self.init(.unavailable, "\(error)")
        }
    }
}
