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

    /// Opens its index and data file for reading.
    package func inspector() throws(NeedleError) -> IndexInspector {
        try IndexInspector(directory: directory, indexDirectory: indexDirectory, name: name)
    }

    /// Opens its files as a server would find them.
    package func openReadOnly() throws(NeedleError) -> ReadOnlyVolume {
        try ReadOnlyVolume(directory: directory, indexDirectory: indexDirectory, name: name)
    }
}
