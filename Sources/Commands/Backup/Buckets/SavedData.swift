import Bytes
import ClusterClient
import Model
import Needles

/// Reads chunks from a bucket's data volumes without a server; every call blocks.
///
/// Deleted chunks count too, because the names may have been saved before the delete.
final class SavedData {
    /// The maximum number of open volumes, each of which has a temporary index.
    private static let openLimit = 64

    private let open: (VolumeID) throws -> any ChunkSource
    /// The volumes with their failures, least recently used first.
    private var opened: [(id: VolumeID, volume: Result<any ChunkSource, any Error>)] = []

    init(open: @escaping (VolumeID) throws -> any ChunkSource) { self.open = open }

    func chunk(_ id: FileID) throws -> ByteBuffer {
        guard let needle = try volume(id.volume).lastVersion(of: id.key),
            needle.cookie == id.cookie, needle.length > 0
        else { throw ClientFailure("volume \(id.volume) lacks its chunk \(id)") }
        return try needle.wholeBody()
    }

    private func volume(_ id: VolumeID) throws -> any ChunkSource {
        if let index = opened.lastIndex(where: { $0.id == id }) {
            opened.append(opened.remove(at: index))
        } else {
            if opened.count == Self.openLimit { opened.removeFirst() }
            opened.append((id, Result { try open(id) }))
        }
        return try opened[opened.count - 1].volume.get()
    }
}
