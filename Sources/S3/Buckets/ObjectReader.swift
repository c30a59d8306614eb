package import BucketMessages
package import Bytes
package import Model

/// Returns a chunk from a backup, or `nil` if that has no intact copy.
package typealias SavedChunks = @Sendable (FileID) async -> ByteBuffer?

/// Reads a range of one version of an object, chunk by chunk.
///
/// Servers and backups deal in chunks, and leave it to this type to make an object's content of them.
package final class ObjectReader: ObjectSource {
    /// A part of one chunk.
    private struct Piece: Sendable {
        let id: FileID
        let start: UInt64
        let count: UInt64

        func fetch(in bucket: BucketHandle, from saved: SavedChunks?) async throws -> ByteBuffer {
            let bytes: ByteBuffer? =
                if let saved {
                    await saved(id)?.part(start..<start + count)
                } else {
                    try await bucket.call(
                        .readFile(
                            id.key, cookie: id.cookie, offset: UInt32(start), count: UInt32(count)),
                        data: id.volume
                    ).bytes
                }
            guard let bytes, bytes.readableBytes == count else {
                throw BucketError(.failed, "volume \(id.volume) has sent a chunk of the wrong size")
            }
            return bytes
        }
    }

    package let record: NameRecord
    package let range: Range<UInt64>
    private let bucket: BucketHandle
    /// The most bytes that are fetched at once, which is less than a chunk while memory is short.
    private let pieceLimit: UInt64
    private let saved: SavedChunks?
    private var extents: ArraySlice<Extent>
    /// Where the next read begins, from the start of the first of ``extents``.
    private var offset: UInt64
    /// The number of bytes in the range that no server has sent yet.
    private var unfetched: UInt64
    /// The bytes that have arrived, and that the caller has not taken yet.
    private var fetched = ByteBuffer()
    /// The piece after those, if it has been asked for already.
    private var ahead: ReadAhead?

    /// Fetches the first chunk, so that most failures come before the response has begun.
    ///
    /// With `saved`, the chunks come from there instead of the cluster.
    package convenience init(
        _ range: Range<UInt64>, of record: NameRecord, in bucket: BucketHandle,
        pieceLimit: UInt64 = .max, from saved: SavedChunks? = nil
    ) async throws {
        self.init(unread: range, of: record, in: bucket, pieceLimit: pieceLimit, from: saved)
        fetched = try await fetch() ?? ByteBuffer()
    }

    /// Reads from the whole object's `content`, which has come with its record.
    convenience init(
        _ range: Range<UInt64>, of record: NameRecord, in bucket: BucketHandle, content: ByteBuffer
    ) {
        self.init(unread: range, of: record, in: bucket, pieceLimit: .max, from: nil)
        guard let bytes = content.part(range) else {
            preconditionFailure("the content is the whole object")
        }
        fetched = bytes
        unfetched = 0
    }

    private init(
        unread range: Range<UInt64>, of record: NameRecord, in bucket: BucketHandle,
        pieceLimit: UInt64, from saved: SavedChunks?
    ) {
        precondition(range.upperBound <= record.contentSize, "the range lies within the object")
        self.record = record
        self.range = range
        self.bucket = bucket
        self.pieceLimit = pieceLimit
        self.saved = saved
        extents = record.extents[...]
        offset = range.lowerBound
        unfetched = UInt64(range.count)
    }

    package var length: UInt64 { UInt64(range.count) }

    /// Whether the rest of the range is in memory.
    package var isFetched: Bool { unfetched == 0 }

    /// Returns the next bytes, or `nil` at the end, and fetches the following ones meanwhile.
    package func next() async throws -> ByteBuffer? {
        let bytes =
            fetched.readableBytes > 0 ? exchange(&fetched, with: ByteBuffer()) : try await fetch()
        if ahead == nil, let piece = nextPiece(),
            let loan = bucket.spare?.lend(piece.count, to: .download)
        {
            ahead = ReadAhead(in: bucket.environment, loan) { [bucket, saved] in
                try await piece.fetch(in: bucket, from: saved)
            }
        }
        return bytes
    }

    private func fetch() async throws -> ByteBuffer? {
        guard let piece = nextPiece() else { return nil }
        let bytes: ByteBuffer
        if let early = try await ahead.take()?.bytes() {
            bytes = early
        } else {
            bytes = try await piece.fetch(in: bucket, from: saved)
        }
        offset += piece.count
        unfetched -= piece.count
        return bytes
    }

    /// Returns the first part of the range that has not been fetched.
    private func nextPiece() -> Piece? {
        guard unfetched > 0 else { return nil }
        while let first = extents.first, offset >= first.size {
            offset -= UInt64(extents.removeFirst().size)
        }
        guard let extent = extents.first else {
            preconditionFailure("a get returns its whole range, or an error")
        }
        let (chunk, start) = offset.quotientAndRemainder(dividingBy: extent.chunkSize)
        var id = extent.first
        id.key += chunk
        return Piece(
            id: id, start: start,
            count: min(
                unfetched, pieceLimit, extent.chunkSize - start, UInt64(extent.size) - offset))
    }

    // MARK: Without a cluster

    /// Returns the content of a small object, or `nil` if its chunk has not come with its record.
    static func content(of record: NameRecord, inOnlyChunk chunk: ByteBuffer) -> ByteBuffer? {
        chunk.readableBytes == record.storedSize ? chunk : nil
    }

    /// Passes an object's content to `consume`, in pieces, and gets its chunks from `fetch`.
    package static func read(
        _ record: NameRecord, from fetch: (FileID) throws -> ByteBuffer,
        _ consume: (ByteBuffer) throws -> Void
    ) throws {
        for id in record.extents.lazy.flatMap(\.chunks) { try consume(fetch(id)) }
    }

    // MARK: As the source of a copy

    package func read(_ count: Int) async throws -> ByteBuffer {
        var bytes = ByteBuffer()
        while bytes.readableBytes < count, let piece = try await next() {
            if bytes.readableBytes == 0, piece.readableBytes == count { return piece }
            fetched = piece
            bytes.reserveCapacity(minimumWritableBytes: count - bytes.readableBytes)
            let length = min(piece.readableBytes, count - bytes.readableBytes)
            bytes.writeImmutableBuffer(fetched.readSlice(length: length) ?? ByteBuffer())
        }
        return bytes
    }

    /// Compares a whole object with its ETag, which is no digest of the bytes after a multipart upload.
    package func verify(md5: [UInt8]) throws -> StoredChecksum? {
        guard length < record.contentSize || record.etag.parts > 0 || record.etag.md5 == md5 else {
            throw BucketError(.failed, "the source of the copy does not match its ETag")
        }
        return nil
    }
}
