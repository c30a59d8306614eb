package import BucketMessages
package import Bytes
import Digests
import Model

/// The bytes of a new object or part.
package protocol ObjectSource: AnyObject {
    /// The number of bytes, or their limit if the client has not announced it.
    var length: UInt64 { get }
    /// Returns the next `count` bytes, and fewer only at the end.
    func read(_ count: Int) async throws -> ByteBuffer
    /// Throws unless the bytes were the intended ones, and returns their checksums as headers.
    func verify(md5: [UInt8]) async throws -> [ObjectHeader]
}

/// Stores an object's bytes as chunks, and goes on in another volume if one fails.
///
/// A writer serves one object or part, and remembers its chunks so that it can delete them again.
struct ChunkWriter {
    /// The most chunks in an extent, by which an upload can exceed the size limit of a volume.
    private static let extentChunks: UInt64 = 64
    /// The size up to which files take their ids from one assign for `sharedIDs` of them.
    private static let smallFile: UInt64 = 128 << 10
    private static let sharedIDs: UInt64 = 1024

    private let bucket: BucketHandle
    private var extents: [Extent] = []
    /// The number of ids that are left after the last extent.
    private var spareIDs: UInt64 = 0

    init(_ bucket: BucketHandle) { self.bucket = bucket }

    private var chunkSize: UInt64 { 1 << UInt64(bucket.cache.settings.chunkBits) }

    /// Deletes the chunks of a request that has failed, unless their record may have been installed.
    ///
    /// In that case only a sweep can tell later whether a name refers to them (invariant 5).
    func abandon(after error: any Error) {
        if !BucketError.mayHaveChangedName(error) { bucket.free(extents) }
    }

    /// Stores an object's bytes anew, even from deleted chunks, and has its record replace `current`.
    ///
    /// New ids are out of reach of the deletes that may still be under way for the old ones.
    /// Returns `false` if a client has changed the name meanwhile.
    static func rewrite(
        _ old: NameRecord, from saved: SavedChunks?, replacing current: NameRecord?,
        in bucket: BucketHandle
    ) async throws -> Bool {
        var new = old
        new.tag = bucket.environment.random()
        new.extents = try await copyChunks(of: old, from: saved, in: bucket)
        assert(new.size == old.size, "a rewritten object has all its bytes")
        // The tag tells a mirror that this change is a repair, and not a client's.
        if current != nil, let tag = new.repairTag { new.tag = tag }
        return try await install(new, replacing: current, in: bucket)
    }

    /// Has an object's record replace exactly `current`, and deletes the chunks that only the loser has.
    static func install(_ new: NameRecord, replacing current: NameRecord?, in bucket: BucketHandle)
        async throws -> Bool
    {
        let present = current?.extents ?? []
        do {
            if try await bucket.records.swap(RecordKey.object(new.name), from: current, to: new) {
                bucket.free(present, except: new.extents)
                return true
            }
        } catch {
            if !BucketError.mayHaveChangedName(error) { bucket.free(new.extents, except: present) }
            throw error
        }
        bucket.free(new.extents, except: present)
        return false
    }

    /// Copies an object part by part, so that a get by part number still finds the same bytes.
    static func copyChunks(
        of record: NameRecord, from saved: SavedChunks?, in bucket: BucketHandle
    ) async throws -> [Extent] {
        let parts = Dictionary(grouping: record.extents, by: \.part).sorted { $0.key < $1.key }
        var copies: [Extent] = []
        var start: UInt64 = 0
        for (part, extents) in parts {
            let range = start..<extents.reduce(start) { $0 + UInt64($1.size) }
            start = range.upperBound
            var writer = ChunkWriter(bucket)
            do {
                let reader = try await ObjectReader(range, of: record, in: bucket, from: saved)
                for var extent in try await writer.write(reader, as: .part).extents {
                    extent.part = part
                    copies.append(extent)
                }
            } catch {
                writer.abandon(after: error)
                bucket.free(copies)
                throw error
            }
        }
        return copies
    }

    /// Stores the bytes, and returns a record of them, which the caller has to install or abandon.
    mutating func write(_ source: any ObjectSource, as kind: NameRecord.Kind) async throws
        -> NameRecord
    {
        let digest = RunningDigest(.md5)
        var left = source.length
        var last = ByteBuffer()
        while left > 0 {
            let chunk = try await source.read(Int(min(left, chunkSize)))
            digest.update(chunk.readableBytesSpan)
            guard left > chunkSize, chunk.readableBytes == chunkSize else {
                last = chunk
                break
            }
            try await append(chunk, of: left)
            left -= chunkSize
        }
        // The last chunk waits for the verification, so a small body that is wrong stores nothing.
        let md5 = digest.finish()
        let checksums = try await source.verify(md5: md5)
        let rest = UInt64(last.readableBytes)
        if rest > 0 { try await append(last, of: rest) }
        var record = bucket.environment.newRecord(kind)
        record.etag = ETag(md5: md5)
        record.headers = checksums
        // An extent is empty if its first write has failed.
        record.extents = extents.filter { $0.size > 0 }
        precondition(
            record.size == source.length - left + rest, "the extents hold the whole object")
        return record
    }

    /// Stores the first chunk of the `left` bytes.
    private mutating func append(_ chunk: ByteBuffer, of left: UInt64) async throws {
        var retries = Retries(bucket.environment, within: .seconds(35))
        while true {
            try bucket.requireTime()
            if spareIDs == 0 { try await beginExtent(for: left) }
            let extent = extents[extents.count - 1]
            var id = extent.first
            id.key = extent.keys.upperBound
            do {
                try await bucket.call(.writeFile(id.key, cookie: id.cookie, chunk), data: id.volume)
                extents[extents.count - 1].size += UInt32(chunk.readableBytes)
                spareIDs -= 1
                return
            } catch {
                guard error.kind != .standby else { throw error }
                // The failed write may have reached a disk, or may still do so. Its id is therefore
                // deleted and never used again, and the chunk goes into a new extent.
                // An extent of one byte stands for the one chunk.
                var failed = Extent(first: id, chunkBits: 0)
                failed.size = 1
                bucket.free([failed], mayNotExist: true)
                bucket.cache.dropIDs(for: bucket.id)
                spareIDs = 0
                try await retries.pause(after: error)
            }
        }
    }

    /// Gets the ids for the next extent of an object that has `size` bytes left.
    private mutating func beginExtent(for size: UInt64) async throws {
        let cache = bucket.cache
        let environment = bucket.environment
        let isSmall = size <= min(Self.smallFile, chunkSize)
        spareIDs = min(Self.extentChunks, (size + chunkSize - 1) / chunkSize)
        if isSmall, let id = try await cache.takeID(for: bucket.id, environment) {
            return extents.append(Extent(first: id, chunkBits: cache.settings.chunkBits))
        }
        var request = LeaderRequest(.assign, bucket.name, volume: bucket.id)
        request.count = isSmall ? Self.sharedIDs : spareIDs
        // Most shared ids may stay unused, and must not make the leader take the volume for full.
        request.bytes = isSmall ? 1 : min(size, chunkSize)
        let reply = try await environment.askPatiently(request)
        cache.note(reply, for: .data(reply.volume), now: environment.now)
        var id = FileID(volume: reply.volume, key: reply.key, cookie: reply.cookie)
        extents.append(Extent(first: id, chunkBits: cache.settings.chunkBits))
        guard isSmall else { return }
        id.key += 1
        cache.keepIDs(from: id, count: request.count - 1, for: bucket.id, now: environment.now)
    }
}

extension BucketHandle {
    /// Deletes, in the background, chunks to which no record refers or can come to refer.
    ///
    /// A failure only wastes space until the next sweep, so a volume that does not answer is skipped.
    /// That sweep is told how many chunks to expect, except for those that `mayNotExist`.
    func free(_ extents: [Extent], except kept: [Extent] = [], mayNotExist: Bool = false) {
        guard !extents.isEmpty else { return }
        let kept = Set(kept.map(\.first))
        let unused = extents.filter { $0.size > 0 && !kept.contains($0.first) }
        let undeleted = mayNotExist ? nil : cache.undeleted
        let total = unused.reduce(0) { $0 + $1.keys.count }
        undeleted?.begin(total, in: self)
        let hasBegun = cache.cleanUp(in: environment) {
            var unreachable = Set<VolumeID>()
            for extent in unused {
                let id = extent.first
                if !unreachable.contains(id.volume) {
                    let reply = try? await self.call(
                        .deleteFiles(Array(extent.keys), cookie: id.cookie), data: id.volume)
                    if reply == nil { unreachable.insert(id.volume) }
                }
                undeleted?.end(
                    extent.keys.count, in: self, hasFailed: unreachable.contains(id.volume))
            }
        }
        if !hasBegun { undeleted?.end(total, in: self, hasFailed: true) }
    }
}
