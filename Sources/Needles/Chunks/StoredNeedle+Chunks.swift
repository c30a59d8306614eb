internal import Bytes
package import Model

extension StoredNeedle {
    /// The chunks that go when this file is deleted; none unless it is a chunk manifest.
    ///
    /// Blocks.
    package func chunks() throws -> [FileID] {
        isChunkManifest ? try listedChunks()?.chunks ?? [] : []
    }

    /// Reads this file as a manifest; `nil` for bytes that no reader can follow as one.
    ///
    /// Any upload can carry `cm=true`, and must stay deletable. Blocks.
    package func listedChunks() throws -> (size: UInt64, chunks: [FileID])? {
        do {
            return try ManifestJSON.withBytes(of: self) { json in
                var ids: [FileID] = []
                let fields = try ManifestJSON(json) { chunk in
                    // Text that is no file id names nothing that could be deleted.
                    if let id = try? FileID(chunk.fid) { ids.append(id) }
                }
                return (UInt64(clamping: fields.size), ids)
            }
        } catch is InflateError, is ChunkManifestError, is JSONScanner.Invalid {
            return nil
        }
    }
}
