import Glibc

extension PosixDisk {
    /// `$TMPDIR`, or `/tmp`.
    package static var temporaryDirectory: String {
        guard let value = unsafe getenv("TMPDIR") else { return "/tmp" }
        let path = unsafe String(cString: value)
        return path.isEmpty ? "/tmp" : path
    }

    /// Creates a directory and its missing parents, and syncs the parent of each new one.
    ///
    /// Without the sync, a power failure could lose a new directory and the synced files in it.
    package func makeDirectories(_ path: String) throws(DiskError) {
        try PosixDisk.makeDirectories(path, sync: syncDirectory)
    }

    static func makeDirectories(_ path: String, sync: (String) throws(DiskError) -> Void)
        throws(DiskError)
    {
        var made = path.utf8.first == UInt8(ascii: "/") ? "/" : ""
        for part in PathText.components(path) {
            let parent = made.isEmpty ? "." : made
            made += made.isEmpty || made == "/" ? part : "/" + part
            guard unsafe mkdir(made, 0o755) == 0 else {
                if errno == EEXIST || errno == EISDIR { continue }
                throw DiskError(call: "mkdir", path: made, code: errno)
            }
            do throws(DiskError) {
                try sync(parent)
            } catch {
                // A parent that can be written but not read cannot be opened for a sync.
                guard error.isPermission else { throw error }
            }
        }
    }
}
