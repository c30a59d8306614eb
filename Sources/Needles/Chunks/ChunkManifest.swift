package import Bytes
package import Model

/// The list of chunks that make up a large file, each stored as a file of its own.
///
/// `{"name":"big.bin","mime":"x/y","size":20,"chunks":[{"fid":"42,70…","offset":0,"size":11}]}`
package struct ChunkManifest: Sendable, Equatable {
    /// A file that holds `size` bytes of the large file, starting at `offset`.
    package struct Chunk: Sendable, Equatable {
        package let fileID: FileID
        package let offset: UInt64
        package let size: UInt64
        package var end: UInt64 { offset + size }
    }

    /// The name of the assembled file; may be empty.
    package let name: String
    /// The content type of the assembled file; may be empty.
    package let mime: String
    /// The non-empty chunks, sorted by offset and without overlaps; holes read as zeros.
    package let chunks: [Chunk]
    /// The length of the assembled file, which is the end of the last chunk.
    package let length: UInt64

    static let maxChunks = 1_000_000
    /// The maximum size of a decompressed manifest.
    static let maxBytes = 64 << 20
    /// The maximum length of an assembled file: 64 TiB.
    static let maxLength: UInt64 = 1 << 46

    /// Reads the manifest stored in `needle`, or returns `nil` if the data is not a manifest.
    ///
    /// Blocks.
    package static func read(_ needle: StoredNeedle, id: FileID) throws -> ChunkManifest? {
        try ManifestJSON.withBytes(of: needle) { try parse($0, of: id) }
    }

    /// Parses and validates a manifest.
    ///
    /// - Returns: `nil` if the bytes are not a manifest. They are then served as an ordinary file.
    /// - Throws: `ChunkManifestError` if the manifest is invalid.
    package static func parse(_ json: ByteBuffer, of id: FileID) throws(ChunkManifestError)
        -> ChunkManifest?
    {
        guard json.readableBytes <= maxBytes else { throw .tooLarge(bytes: json.readableBytes) }
        var chunks: [Chunk] = []
        var count = 0
        // Defer the error, because the bytes may yet turn out not to be a manifest at all.
        var problem: ChunkManifestError?
        let fields: ManifestJSON
        do {
            fields = try ManifestJSON(json) { item in
                guard count < maxChunks else { throw ChunkManifestError.tooMany }
                defer { count += 1 }
                guard problem == nil else { return }
                do throws(ChunkManifestError) {
                    let chunk = try chunk(item, at: count)
                    if chunk.fileID.volume == id.volume, chunk.fileID.key == id.key {
                        throw .cycle(id)
                    }
                    if chunk.size > 0 { chunks.append(chunk) }
                } catch {
                    problem = error
                }
            }
        } catch let error as ChunkManifestError {
            throw error
        } catch {
            return nil
        }
        if let problem { throw problem }
        chunks.sort { $0.offset < $1.offset }
        for (i, chunk) in chunks.enumerated().dropFirst() where chunk.offset < chunks[i - 1].end {
            throw .overlap(chunk.fileID, chunks[i - 1].fileID)
        }
        return ChunkManifest(
            name: fields.name, mime: fields.mime, chunks: chunks, length: chunks.last?.end ?? 0)
    }

    private static func chunk(
        _ item: ManifestJSON.Chunk, at i: Int
    ) throws(ChunkManifestError) -> Chunk {
        guard let id = try? FileID(item.fid) else { throw .badFileID(i, item.fid) }
        guard let offset = UInt64(exactly: item.offset), let size = UInt64(exactly: item.size),
            offset <= maxLength, size <= maxLength - offset
        else { throw .badPlace(i, offset: item.offset, size: item.size) }
        return Chunk(fileID: id, offset: offset, size: size)
    }

    /// Returns the index of the first chunk that ends after `offset`, or else `chunks.count`.
    package func index(endingAfter offset: UInt64) -> Int {
        chunks.partitionPoint { $0.end > offset }
    }
}

/// The reason why a manifest is invalid.
package enum ChunkManifestError: Error, Equatable, CustomStringConvertible {
    case tooLarge(bytes: Int)
    case tooMany
    case badFileID(Int, String)
    case badPlace(Int, offset: Int64, size: Int64)
    case overlap(FileID, FileID)
    case cycle(FileID)

    /// The message for the error response.
    package var description: String {
        switch self {
        case .tooLarge(let bytes):
            "chunk manifest of \(bytes) bytes exceeds the limit of \(ChunkManifest.maxBytes)"
        case .tooMany:
            "chunk manifest with more than \(ChunkManifest.maxChunks) chunks: use larger chunks"
        case .badFileID(let i, let text):
            "chunk \(i) of the manifest has no valid fid: \(text.prefix(64))"
        case .badPlace(let i, let offset, let size):
            "chunk \(i) of the manifest has offset \(offset) and size \(size), expected 0 to "
                + "\(ChunkManifest.maxLength)"
        case .overlap(let later, let earlier):
            "chunk \(later) of the manifest overlaps chunk \(earlier)"
        case .cycle(let id): "chunk manifest \(id) lists itself as a chunk"
        }
    }
}
