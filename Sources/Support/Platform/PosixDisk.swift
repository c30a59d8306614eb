import CPosix
import Glibc

/// The real file system.
public struct PosixDisk: Disk {
    /// `O_TMPFILE` and `O_PATH`, which Swift does not import.
    static let nameless: CInt = 0o20000000 | O_DIRECTORY
    static let pathOnly: CInt = 0o10000000

    /// Creates a handle to the real file system.
    public init() {}

    /// Opens a file, close-on-exec, mode 0644 when created.
    public func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile {
        let flags: CInt =
            switch mode {
            case .read: O_RDONLY
            case .readWrite: O_RDWR
            case .create: O_RDWR | O_CREAT | O_EXCL
            case .createOrTruncate: O_RDWR | O_CREAT | O_TRUNC
            }
        let name = PathText.path(path)
        let descriptor = retrying { unsafe Glibc.open(name, flags | O_CLOEXEC, 0o644) }
        guard descriptor >= 0 else { throw DiskError(call: "open", path: path, code: errno) }
        return PosixFile(descriptor: descriptor, path: path, isExistingFile: mode == .readWrite)
    }

    /// Opens a file with `O_TMPFILE` or, if that is unsupported, creates and unlinks a named file.
    public func openNameless(in directory: String) throws(DiskError) -> any DiskFile {
        let descriptor = retrying {
            unsafe Glibc.open(directory, PosixDisk.nameless | O_RDWR | O_CLOEXEC, 0o600)
        }
        if descriptor >= 0 {
            guard DescriptorBudget.allows(descriptor, for: .request) else {
                close(descriptor)
                throw DiskError(call: "open O_TMPFILE", path: directory, code: EMFILE)
            }
            return PosixFile(descriptor: descriptor, path: directory + "/(nameless)")
        }
        guard errno == EOPNOTSUPP || errno == EISDIR || errno == EINVAL else {
            throw DiskError(call: "open O_TMPFILE", path: directory, code: errno)
        }
        let path = "\(directory)/.spool.\(getpid()).\(UInt64.random(in: .min ... .max))"
        let file = try open(path, .create)
        try remove(path)
        return file
    }

    /// `rename(2)`.
    public func rename(_ path: String, to newPath: String) throws(DiskError) {
        guard unsafe Glibc.rename(path, newPath) == 0 else {
            throw DiskError(call: "rename to \(newPath)", path: path, code: errno)
        }
    }

    /// `link(2)`.
    package func link(_ path: String, to newPath: String) throws(DiskError) {
        guard unsafe Glibc.link(PathText.path(path), PathText.path(newPath)) == 0 else {
            throw DiskError(call: "hard link to \(path)", path: newPath, code: errno)
        }
    }

    /// Removes a file, or a directory and its files; throws if there is a subdirectory.
    public func remove(_ path: String) throws(DiskError) {
        if unsafe unlink(path) == 0 || errno == ENOENT { return }
        guard errno == EISDIR else { throw DiskError(call: "unlink", path: path, code: errno) }
        for name in try list(path) {
            let file = "\(path)/\(name)"
            guard unsafe unlink(file) == 0 || errno == ENOENT else {
                throw DiskError(call: "unlink", path: file, code: errno)
            }
        }
        guard unsafe rmdir(path) == 0 else {
            throw DiskError(call: "rmdir", path: path, code: errno)
        }
    }

    /// `fsync(2)` on the directory.
    public func syncDirectory(_ path: String) throws(DiskError) {
        let descriptor = retrying { unsafe Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) }
        guard descriptor >= 0 else {
            throw DiskError(call: "open directory", path: path, code: errno)
        }
        defer { close(descriptor) }
        guard retrying({ fsync(descriptor) }) == 0 else {
            throw DiskError(call: "fsync directory", path: path, code: errno)
        }
    }

    /// `readdir(3)`, without `.` and `..`.
    public func list(_ path: String) throws(DiskError) -> [String] {
        try list(path, prefix: "")
    }

    /// Lists the names that start with `prefix`, much faster than filtering a full listing.
    public func list(_ path: String, prefix: String) throws(DiskError) -> [String] {
        let wanted = PathText.path(prefix).dropLast().map { UInt8(bitPattern: $0) }
        guard let directory = unsafe opendir(PathText.path(path)) else {
            throw DiskError(call: "opendir", path: path, code: errno)
        }
        defer { unsafe closedir(directory) }
        var names: [String] = []
        while let entry = unsafe readdir(directory) {
            let found = unsafe withUnsafeBytes(of: &entry.pointee.d_name) { bytes -> String? in
                guard wanted.count <= bytes.count, let start = bytes.baseAddress,
                    unsafe memcmp(start, wanted, wanted.count) == 0
                else { return nil }
                return unsafe PathText.text(Array(bytes.prefix { $0 != 0 }))
            }
            guard let name = found else { continue }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted()
    }

    /// `access(2)`.
    public func exists(_ path: String) -> Bool { unsafe access(path, F_OK) == 0 }

    /// Returns the type of the network file system that contains `path`, or `nil` if there is none.
    public func networkFileSystem(at path: String) -> String? { NetworkFileSystem.name(at: path) }

    /// The device number of `stat(2)`.
    public func fileSystemID(at path: String) -> UInt64? {
        var status = stat()
        return unsafe stat(path, &status) == 0 ? UInt64(status.st_dev) : nil
    }

    /// `ST_RDONLY` of `statvfs(3)`, or whether ext4 has stopped writing after an error.
    public func isReadOnly(at path: String) -> Bool {
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0 else { return false }
        if status.f_flag & UInt(ST_RDONLY) != 0 { return true }
        // Newer kernels leave that flag unset on such an ext4. Opening a file that every data
        // directory has shows the state without changing anything.
        guard unsafe weed_file_system_type(path) == PosixDisk.ext4 else { return false }
        let file = unsafe Glibc.open(path + "/vol_dir.uuid", O_WRONLY | O_NONBLOCK | O_CLOEXEC)
        guard file >= 0 else { return errno == EROFS }
        close(file)
        return false
    }

    /// The type number of ext4 in `statfs(2)`.
    private static let ext4: Int64 = 0xef53

    /// The inodes available to an unprivileged user, from `statvfs(3)`.
    public func freeInodes(at path: String) -> UInt64? {
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0, status.f_files > 0 else { return nil }
        // A FUSE or network file system may state a total, and nothing about the rest.
        return networkFileSystem(at: path) == nil ? UInt64(status.f_favail) : nil
    }

    /// Returns the total bytes and those available to an unprivileged user, from `statvfs(3)`.
    public func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64) {
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0 else {
            throw DiskError(call: "statvfs", path: path, code: errno)
        }
        let block = UInt64(status.f_frsize)
        return (UInt64(status.f_blocks) * block, UInt64(status.f_bavail) * block)
    }
}

/// Repeats a call that a signal interrupted.
func retrying<Result: SignedInteger>(_ call: () -> Result) -> Result {
    while true {
        let result = call()
        if result != -1 || errno != EINTR { return result }
    }
}
