package import Model

/// A volume that an offline command works on.
package struct VolumeOnDisk {
    package let directory: String
    package let indexDirectory: String?
    package let name: VolumeName

    package init(directory: String, indexDirectory: String?, name: VolumeName) {
        (self.directory, self.indexDirectory, self.name) = (directory, indexDirectory, name)
    }

    package var dataPath: String { "\(directory)/\(name).dat" }

    /// Opens the index and the data file for inspection.
    package func inspector() throws(NeedleError) -> IndexInspector {
        try IndexInspector(directory: directory, indexDirectory: indexDirectory, name: name)
    }

    /// Opens a read-only view with the contents that a server would recover.
    package func openReadOnly() throws(NeedleError) -> ReadOnlyVolume {
        try ReadOnlyVolume(directory: directory, indexDirectory: indexDirectory, name: name)
    }
}
