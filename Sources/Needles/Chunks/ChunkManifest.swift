package import Bytes
package import Model

/// A large file stored as chunks: which files they are and where each begins.
///
/// `{"name":"big.bin","mime":"x/y","size":20,"chunks":[{"fid":"42,70…","offset":0,"size":11}]}`
package struct ChunkManifest: Sendable, Equatable {
    /// One chunk.
    package struct Chunk: Sendable, Equatable {
        /// Which file it is.
        package let fileID: FileID
        /// Where it begins.
        package let offset: UInt64
        /// Its bytes.
        package let size: UInt64
        /// Where it ends.
        package var end: UInt64 { offset + size }
    }

    /// The name of the whole; may be empty.
    package let name: String
    /// The type of the whole; may be empty.
    package let mime: String
    /// Non-empty chunks by offset; none overlaps the next.
    ///
    /// What lies between two reads as zeros.
    package let chunks: [Chunk]
    /// Bytes of the whole: where the last chunk ends.
    package let length: UInt64

    /// Chunks in one manifest.
    static let maxChunks = 1_000_000
    /// Bytes of one manifest, unpacked.
    static let maxBytes = 64 << 20
    /// Bytes of a whole file: 64 TiB.
    static let maxLength: UInt64 = 1 << 46

    /// The manifest that a file holds; `nil` if its bytes are none.
    ///
    /// Blocks.
    package static func read(_ needle: StoredNeedle, id: FileID) throws -> ChunkManifest? {
        try ManifestJSON.withBytes(of: needle) { try parse($0, of: id) }
    }

    /// Reads a manifest.
    ///
    /// - Returns: `nil` if the bytes are no manifest at all; they are then served as they are.
    /// - Throws: `ChunkManifestError` if they are one that cannot be followed.
    package static func parse(_ json: ByteBuffer, of id: FileID) throws(ChunkManifestError)
        -> ChunkManifest?
    {
        guard json.readableBytes <= maxBytes else { throw .tooLarge(bytes: json.readableBytes) }
        var chunks: [Chunk] = []
        var count = 0
        // kept until the end: bytes that turn out to be no manifest are no error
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

    /// The index of the first chunk that ends behind an offset; the number of chunks if none does.
    package func index(endingBehind offset: UInt64) -> Int {
        var low = 0
        var high = chunks.count
        while low < high {
            let middle = low + (high - low) / 2
            if chunks[middle].end > offset { high = middle } else { low = middle + 1 }
        }
        return low
    }
}

/// Why a manifest cannot be followed.
package enum ChunkManifestError: Error, Equatable, CustomStringConvertible {
    case tooLarge(bytes: Int)
    case tooMany
    case badFileID(Int, String)
    case badPlace(Int, offset: Int64, size: Int64)
    case overlap(FileID, FileID)
    case cycle(FileID)

    /// What is wrong with the manifest; part of the answer.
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
