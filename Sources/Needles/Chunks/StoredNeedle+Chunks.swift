import Bytes
package import Model

extension StoredNeedle {
    /// Returns the ids of the chunks to delete together with this file.
    ///
    /// The result is empty unless the file is a ``ChunkManifest``, the list of a large file's
    /// chunks.
    ///
    /// Blocks.
    package func chunks() throws -> [FileID] {
        isChunkManifest ? try listedChunks()?.chunks ?? [] : []
    }

    /// Returns the size and chunks that this manifest lists, or `nil` if it cannot be parsed.
    ///
    /// Blocks. Invalid data is not an error, because a client can flag any upload as a manifest
    /// (`cm=true`), and that file must stay deletable.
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
