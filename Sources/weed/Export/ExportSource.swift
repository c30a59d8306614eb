internal import ClusterClient
internal import Model
internal import Needles
internal import Volume

/// Where the volumes of an export are.
protocol ExportSource: AnyObject {
    /// The chosen volumes, by id.
    var volumes: [VolumeName] { get }
    /// Opens the volume at an index of ``volumes``.
    func open(_ index: Int) throws -> ReadOnlyVolume
    /// The content of the large file `id`.
    func assemble(_ manifest: ChunkManifest, of id: FileID) throws -> ExportContent
}

/// Volumes in data directories.
final class DirectorySource: ExportSource {
    /// Volumes that stay open for their chunks; each takes two descriptors and a copy of its index.
    private static let openLimit = 64

    private let chosen: [VolumeOnDisk]
    private var selection: VolumeSelection
    /// The most recently used last.
    private var opened: [ReadOnlyVolume] = []

    init(_ selection: VolumeSelection) throws(CommandFailure) {
        chosen = try selection.volumes()
        self.selection = selection
        if chosen.isEmpty { selection.noteNoVolumes() }
    }

    var volumes: [VolumeName] { chosen.map(\.name) }

    func open(_ index: Int) throws -> ReadOnlyVolume { try chosen[index].openReadOnly() }

    func assemble(_ manifest: ChunkManifest, of id: FileID) throws -> ExportContent {
        try .assembled(manifest) { [self] chunk in
            guard let needle = try volume(of: chunk).read(chunk.key, cookie: chunk.cookie) else {
                throw NeedleError.invalid("its chunk \(chunk) does not exist")
            }
            return needle
        }
    }

    private func volume(of chunk: FileID) throws -> ReadOnlyVolume {
        if let place = opened.firstIndex(where: { $0.id == chunk.volume }) {
            opened.append(opened.remove(at: place))
        } else {
            selection.volumeID = chunk.volume
            let found: [VolumeOnDisk]
            do {
                found = try selection.volumes { _ in
                    CommandFailure("its volume is not in -dir; name all disks, or use -master")
                }
            } catch {
                throw NeedleError.invalid("chunk \(chunk): \(error)")
            }
            if opened.count == DirectorySource.openLimit { opened.removeFirst() }
            opened.append(try found[0].openReadOnly())
        }
        return opened[opened.count - 1]
    }
}

extension VolumeOnDisk {
    fileprivate func openReadOnly() throws(NeedleError) -> ReadOnlyVolume {
        try ReadOnlyVolume(directory: directory, indexDirectory: indexDirectory, name: name)
    }
}
