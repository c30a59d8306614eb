import Model
import Needles

/// The local volumes from which an export has read the chunks of large files.
final class ChunkVolumes {
    typealias Opener = (VolumeID) throws -> ReadOnlyVolume

    /// The maximum number of open volumes; each uses two file descriptors and a copy of its index.
    private static let openLimit = 64

    /// The open volumes, least recently used first.
    private var opened: [ReadOnlyVolume] = []

    /// Returns the content of a chunked file; `open` opens any volume that holds one of its chunks.
    func assemble(_ manifest: ChunkManifest, open: @escaping Opener) throws -> ExportContent {
        try .assembled(manifest) { [self] chunk in
            guard let needle = try volume(of: chunk, open).read(chunk.key, cookie: chunk.cookie)
            else { throw NeedleError.invalid("its chunk \(chunk) does not exist") }
            return needle
        }
    }

    private func volume(of chunk: FileID, _ open: Opener) throws -> ReadOnlyVolume {
        if let index = opened.firstIndex(where: { $0.id == chunk.volume }) {
            opened.append(opened.remove(at: index))
        } else {
            if opened.count == Self.openLimit { opened.removeFirst() }
            do {
                opened.append(try open(chunk.volume))
            } catch {
                throw NeedleError.invalid("chunk \(chunk): \(error)")
            }
        }
        return opened[opened.count - 1]
    }
}
