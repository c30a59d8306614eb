package import Model
package import Needles

extension StoredNeedle {
    /// The chunks that go when this file is deleted; none unless it is a chunk manifest.
    ///
    /// Blocks.
    package func chunks() throws -> [FileID] {
        isChunkManifest ? try ManifestDeletion.parse(self)?.chunks ?? [] : []
    }
}
