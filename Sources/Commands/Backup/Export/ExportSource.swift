package import Model
package import Needles

/// Provides the volumes of an export, from local directories or from a cluster.
package protocol ExportSource: AnyObject {
    /// The selected volumes, sorted by id.
    var volumes: [VolumeName] { get }
    /// A message about volumes that exist but could not be listed; `nil` if ``volumes`` is
    /// complete.
    var gap: String? { get }
    /// Returns the replicas of `volumes[index]`, in order of preference.
    func replicas(_ index: Int) throws -> [ExportReplica]
    /// Assembles the content of the chunked file `id`.
    func assemble(_ manifest: ChunkManifest, of id: FileID) throws -> ExportContent
}

/// A replica that an export can read.
package struct ExportReplica {
    /// Whether the replica may have gaps: damaged regions in which records were lost.
    var hasGaps = false
    /// Opens the replica, which may require downloading the whole volume.
    let open: () throws -> ReadOnlyVolume
}
