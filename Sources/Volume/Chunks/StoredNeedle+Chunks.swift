package import Model
package import Needles

extension StoredNeedle {
    /// The chunks that this file of a volume lists; none unless it is a chunk manifest.
    ///
    /// Blocks.
    package func chunks(inVolume volume: VolumeID) throws -> [FileID] {
        guard isChunkManifest else { return [] }
        let file = FileID(volume: volume, key: id, cookie: cookie)
        let manifest = try ManifestJSON.withBytes(of: self) {
            try ChunkManifest.parse($0, of: file)
        }
        return manifest?.chunks.map(\.fileID) ?? []
    }
}
