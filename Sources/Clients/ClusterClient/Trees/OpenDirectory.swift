import Glibc
package import Platform

/// An open directory in which files are created through its descriptor, so that no symbolic link
/// can lead out of it.
package final class OpenDirectory: Sendable {
    package let descriptor: CInt
    let path: String

    /// Opens a directory that the user has named, which may itself be a link.
    package convenience init(_ path: String) throws(DiskError) {
        try self.init(unsafe open(PathText.path(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC), path)
    }

    private init(_ descriptor: CInt, _ path: String) throws(DiskError) {
        guard descriptor >= 0 else { throw DiskError(call: "open", path: path, code: errno) }
        self.descriptor = descriptor
        self.path = path
    }

    deinit { close(descriptor) }

    /// Whether a volume server keeps its data here, and so could mistake a new file for one of its
    /// own.
    package var holdsVolumes: Bool { status(of: "vol_dir.uuid") != nil }

    /// Opens a subdirectory, and unless `mode` is `nil`, creates it if necessary.
    ///
    /// Returns `nil` if the name is taken by a file, a symbolic link or a server's data directory.
    package func enter(_ name: String, creating mode: UInt16? = 0o777) throws(DiskError)
        -> OpenDirectory?
    {
        let bytes = PathText.path(name)
        let path = "\(path)/\(name)"
        if let mode, unsafe mkdirat(descriptor, bytes, mode_t(mode)) != 0, errno != EEXIST {
            throw DiskError(call: "mkdir", path: path, code: errno)
        }
        let opened = unsafe openat(
            descriptor, bytes, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard opened >= 0 || (errno != ENOTDIR && errno != ELOOP) else { return nil }
        let child = try OpenDirectory(opened, path)
        return child.holdsVolumes ? nil : child
    }

    /// Returns the status of an entry without following a symbolic link, or `nil` if there is none.
    func status(of name: String) -> stat? {
        var status = stat()
        return unsafe fstatat(descriptor, PathText.path(name), &status, AT_SYMLINK_NOFOLLOW) == 0
            ? status : nil
    }
}
