extension VolumeName {
    /// Parses the name of a `.displaced-*` file, and returns `nil` for any other.
    package init?(displacedRecords file: String) {
        guard let dot = file.lastIndex(of: "."), file[dot...].hasPrefix(".displaced-") else {
            return nil
        }
        self.init(savedRecords: file)
    }

    /// Parses the name of a `.torn-*` or `.displaced-*` file, and returns `nil` for any other.
    package init?(savedRecords file: String) {
        guard let dot = file.lastIndex(of: "."),
            file[dot...].hasPrefix(".torn-") || file[dot...].hasPrefix(".displaced-")
        else { return nil }
        self.init(baseName: String(file[..<dot]))
    }
}
