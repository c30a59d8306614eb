import Bytes
package import Model
import Platform

/// A volume that an offline command works on.
package struct VolumeOnDisk {
    package let directory: String
    package let indexDirectory: String?
    package let name: VolumeName
    /// The `.displaced-*` file that takes the place of the data file, if any.
    private var savedRecords: String?

    package init(directory: String, indexDirectory: String?, name: VolumeName) {
        self.directory = directory
        self.indexDirectory = indexDirectory
        self.name = name
    }

    /// Describes the records in a `.displaced-*` file; returns `nil` for a path with another name.
    package init?(displacedRecords path: String) {
        guard let name = PathText.components(path).last.flatMap(VolumeName.init(displacedRecords:))
        else { return nil }
        self.init(directory: "", indexDirectory: nil, name: name)
        savedRecords = path
    }

    package var dataPath: String { savedRecords ?? "\(directory)/\(name).dat" }

    /// Whether the volume's settings and index exist without its data file.
    package var hasLostDataFile: Bool {
        VolumePaths(directory: directory, indexDirectory: indexDirectory ?? directory, name: name)
            .hasLostDataFile(PosixDisk())
    }

    /// Whether the data file can be read, and is a thin replica of an erasure-coded volume.
    package var isThin: Bool {
        guard let file = try? PosixDisk().open(dataPath, .read),
            let start = try? readBuffer(file, at: 0, count: ThinHeader.signatureLength)
        else { return false }
        return ThinHeader.begins(Array(start.readableBytesView))
    }

    /// Reads the replica file, whose epoch is void if it was stored after `lastAppend`.
    package func replicaFile(lastAppend: UInt64) -> ReplicaFile? {
        guard savedRecords == nil else { return nil }
        let paths = VolumePaths(
            directory: directory, indexDirectory: indexDirectory ?? directory, name: name)
        return ReplicaFile(reading: paths, on: PosixDisk(), lastAppend: lastAppend)
    }

    /// Opens the index and the data file for inspection.
    package func inspector() throws(NeedleError) -> IndexInspector {
        try IndexInspector(directory: directory, indexDirectory: indexDirectory, name: name)
    }

    /// Opens a read-only view with the contents that a server would recover.
    package func openReadOnly() throws(NeedleError) -> ReadOnlyVolume {
        if let savedRecords {
            let file = try disk { () throws(DiskError) in try PosixDisk().open(savedRecords, .read)
            }
            return try ReadOnlyVolume(name, data: file, rows: nil)
        }
        return try ReadOnlyVolume(directory: directory, indexDirectory: indexDirectory, name: name)
    }
}
