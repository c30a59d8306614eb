package import ClusterClient
package import Model
import Needles

/// One side of `weed compare` that reads a volume server's directories directly, even while the
/// server is running.
package struct DirectorySide: ComparedSide {
    package let directories: [String]
    /// The directory of the indexes, if they are not stored with the data.
    package let indexDirectory: String?

    package init(directories: [String], indexDirectory: String?) {
        self.directories = directories
        self.indexDirectory = indexDirectory
    }

    package var name: String { directories.joined(separator: ",") }

    package func volumes() throws(ClientFailure) -> [VolumeName: UInt64] {
        var found: [VolumeName: UInt64] = [:]
        do throws(NeedleError) {
            for directory in directories {
                for name in try VolumeContents.volumes(in: directory) {
                    found[name] = try open(name, in: directory).length
                }
            }
        } catch {
            throw ClientFailure(error)
        }
        return found
    }

    package func omittedVolumes() throws(ClientFailure) -> [OmittedVolume] {
        try OmittedVolume.all(in: directories, indexDirectory: indexDirectory)
    }

    private func open(
        _ name: VolumeName, in directory: String
    ) throws(NeedleError) -> VolumeContents {
        try VolumeContents(directory: directory, indexDirectory: indexDirectory, name: name)
    }

    package func list(
        _ volume: VolumeName, in listing: FileListing, _ progress: ComparisonProgress
    ) throws(ClientFailure) {
        do {
            for directory in directories
            where try VolumeContents.volumes(in: directory).contains(volume) {
                var contents = try open(volume, in: directory)
                var before: UInt64 = 0
                while let (change, isDamaged) = try contents.nextIncludingDamaged() {
                    let state: FileListing.Entry.State = isDamaged ? .damaged : .known
                    try listing.append(
                        FileListing.Entry(
                            key: change.key, cookie: change.cookie, checksum: change.checksum,
                            size: change.size, state: change.isDelete ? .deleted : state))
                    progress.advance(contents.position - before)
                    before = contents.position
                }
                progress.advance(contents.length - min(before, contents.length))
                if contents.damages > 0 {
                    progress.notice(
                        "\(directory)/\(volume).dat is damaged in \(contents.damages) places")
                }
                return
            }
        } catch let error as NeedleError {
            throw ClientFailure(error)
        } catch let error as ClientFailure {
            throw error
        } catch {
            throw ClientFailure("\(error)")
        }
    }

    /// Returns what the listing says; it was read from the records themselves, so there is nothing
    /// more to ask.
    package func stat(
        _ key: NeedleKey, in volume: VolumeName, listed: FileListing.Entry?,
        _ progress: ComparisonProgress
    ) async -> FoundFile {
        listed?.state == .damaged ? .unreadable("its record is damaged") : FoundFile(listed)
    }
}
