/// Normalizes disk type names: the default is `hdd` to users, but "" internally and on the wire.
package enum DiskTypeName {
    /// Returns the internal form of `name`: lower case, with "" for `hdd`.
    package static func inner(_ name: String) -> String {
        // Avoid creating a string in the common case that the name is already lower case.
        let isLower = name.utf8.allSatisfy { $0 < 0x80 && !(0x41...0x5a).contains($0) }
        let lower = isLower ? name : name.lowercased()
        return lower == "hdd" ? "" : lower
    }

    /// Returns the name that users see for an internal one.
    package static func shown(_ type: String) -> String { type.isEmpty ? "hdd" : type }
}
