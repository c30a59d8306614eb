import CPosix

/// Tells a file from every other one that was or will be at its path.
package enum FileIdentity {
    /// Returns a number that survives writes, renames and reboots, or 0 if there is none.
    package static func of(_ path: String) -> UInt64 {
        unsafe weed_file_identity(PathText.path(path))
    }
}
