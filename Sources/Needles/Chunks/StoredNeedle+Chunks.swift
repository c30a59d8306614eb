internal import Bytes
package import Model

extension StoredNeedle {
    /// Returns the chunks to delete with this file, or an empty array if it is not a manifest.
    ///
    /// Blocks.
    package func chunks() throws -> [FileID] {
        isChunkManifest ? try listedChunks()?.chunks ?? [] : []
    }

    /// Returns the size and chunks that this manifest lists, or `nil` if it cannot be parsed.
    ///
    /// Invalid data is not an error, because any upload can set `cm=true` and must stay deletable.
    /// Blocks.
    package func listedChunks() throws -> (size: UInt64, chunks: [FileID])? {
        do {
            return try ManifestJSON.withBytes(of: self) { json in
                var ids: [FileID] = []
                let fields = try ManifestJSON(json) { chunk in
                    // Skip invalid file ids, for which there is nothing to delete.
                    if let id = try? FileID(chunk.fid) { ids.append(id) }
                }
                return (UInt64(clamping: fields.size), ids)
            }
        } catch is InflateError, is ChunkManifestError, is JSONScanner.Invalid {
            return nil
        }
    }
}
