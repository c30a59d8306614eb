package import ClusterClient
import Erasure
import Model
import Needles
import Platform

extension OmittedVolume {
    /// Finds the volumes whose data is in none of the directories' data files.
    package static func all(
        in directories: [String], indexDirectory: String?
    ) throws(ClientFailure) -> [OmittedVolume] {
        var found = [OmittedVolume]()
        var dataFiles = [VolumeName: String]()
        do {
            for directory in directories {
                for name in try VolumeContents.volumes(in: directory) {
                    dataFiles[name] = "\(directory)/\(name).dat"
                }
            }
            for directory in directories {
                for file in try PosixDisk().list(directory) {
                    guard var volume = classify(file, in: directory, indexDirectory, dataFiles)
                    else { continue }
                    volume.place = directory
                    found.append(volume)
                }
            }
        } catch {
            throw ClientFailure(thrown: error)
        }
        // The shards beside a thin replica's lost data file must not hide that loss.
        return distinct(found.filter { !$0.isInShards } + found.filter(\.isInShards))
    }

    /// Returns the omitted volume that a file is part of: one that exists only as shards, is in
    /// SeaweedFS's tier, or has lost its data file.
    private static func classify(
        _ file: String, in directory: String, _ indexDirectory: String?,
        _ dataFiles: [VolumeName: String]
    ) -> OmittedVolume? {
        if let shard = ShardName(fileName: file) {
            let name = VolumeName(collection: shard.collection, id: shard.id.volume)
            return dataFiles[name] == nil ? OmittedVolume(encoded: name) : nil
        }
        guard let parsed = UnconvertedFileName(file) else { return nil }
        let name = parsed.volume
        if parsed.kind.shard != nil {
            // SeaweedFS can leave a data file with only its 8-byte superblock beside the shards.
            let length = try? dataFiles[name].map { try PosixDisk().open($0, .read).length() }
            return (length ?? 0) <= 8 ? OmittedVolume(unconverted: name) : nil
        }
        guard parsed.kind == .settings, dataFiles[name] == nil else { return nil }
        if let tiered = UnservedVolume.tiered(name, in: directory) {
            return OmittedVolume(name, reason: tiered.reason)
        }
        let volume = VolumeOnDisk(directory: directory, indexDirectory: indexDirectory, name: name)
        guard volume.hasLostDataFile else { return nil }
        var lost = OmittedVolume(
            name,
            reason: "\(name).dat is missing, although the volume's other files exist; "
                + "restore it, or remove \(file) if the volume is not needed here")
        lost.hasLostDataFile = true
        return lost
    }
}
