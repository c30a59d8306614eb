import Bytes
import ClusterClient
import Model
import Needles
import Platform

/// The bytes of an exported file, verified and measured before any of them is written.
package struct ExportContent {
    typealias Consumer = (ByteBuffer) throws -> Void

    /// The maximum number of bytes to read at a time.
    private static let pieceBytes = 256 << 10

    let length: UInt64
    /// Passes exactly `length` bytes to the consumer, in pieces; may be called repeatedly.
    let produce: (Consumer) throws -> Void

    init(length: UInt64, produce: @escaping (Consumer) throws -> Void) {
        self.length = length
        self.produce = produce
    }

    /// Content that `read` returns part by part, given an offset and a count.
    private init(length: UInt64, read: @escaping (UInt64, Int) throws -> ByteBuffer) {
        self.length = length
        produce = { consume in
            var done: UInt64 = 0
            while done < length {
                let piece = try read(done, Int(min(UInt64(Self.pieceBytes), length - done)))
                guard piece.readableBytes > 0 else {
                    throw NeedleError.io("its data ends after \(done) of \(length) bytes")
                }
                done += UInt64(piece.readableBytes)
                try consume(piece)
            }
        }
    }

    /// Returns up to `limit` bytes of a needle's data as stored, without decompression.
    static func stored(_ body: StoredNeedle.Body, limit: UInt64 = .max) -> ExportContent {
        ExportContent(length: min(body.length, limit), read: { try body.read(at: $0, count: $1) })
    }

    /// Returns up to `limit` bytes of the decompressed content of gzip data.
    static func decompressed(_ body: StoredNeedle.Body, limit: UInt64 = .max) throws -> Self {
        switch try Inflater.measure(body, keep: pieceBytes) {
        case .bytes(let bytes): return stored(.bytes(bytes), limit: limit)
        case .length(let length):
            let length = min(length, limit)
            return ExportContent(
                length: length,
                produce: { consume in
                    let inflater = try Inflater(body)
                    try ExportContent(length: length, read: { try inflater.next(limit: $1) })
                        .produce(consume)
                })
        }
    }

    /// A whole local file.
    static func file(_ file: any DiskFile) throws -> ExportContent {
        ExportContent(
            length: try file.length(),
            read: { offset, count in
                var piece = ByteBuffer()
                try unsafe piece.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { space in
                    let room = unsafe UnsafeMutableRawBufferPointer(rebasing: space[..<count])
                    return try unsafe file.read(into: room, at: offset)
                }
                return piece
            })
    }

    /// Assembles a chunked file.
    ///
    /// Each chunk is read twice: here to verify it, and again when the content is produced.
    static func assembled(
        _ manifest: ChunkManifest, read: @escaping (FileID) throws -> StoredNeedle
    ) throws -> ExportContent {
        func content(_ chunk: ChunkManifest.Chunk) throws -> ExportContent {
            let needle = try read(chunk.fileID)
            let content =
                try needle.holdsGzip()
                ? decompressed(needle.body, limit: chunk.size)
                : stored(needle.body, limit: chunk.size)
            guard content.length == chunk.size, !needle.isChunkManifest else {
                throw NeedleError.invalid(
                    "chunk \(chunk.fileID) does not hold the \(chunk.size) bytes of its manifest")
            }
            return content
        }
        for chunk in manifest.chunks { _ = try content(chunk) }
        return ExportContent(
            length: manifest.length,
            produce: { consume in
                var done: UInt64 = 0
                for chunk in manifest.chunks {
                    let gap = ExportContent(
                        length: chunk.offset - done, read: { ByteBuffer(repeating: 0, count: $1) })
                    try gap.produce(consume)
                    try content(chunk).produce(consume)
                    done = chunk.offset + chunk.size
                }
            })
    }
}
