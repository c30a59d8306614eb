import Glibc
import Locks

/// The environments this process has open, by real path.
///
/// A process must not open a file twice. LMDB uses POSIX record locks, which belong to the whole
/// process, so the two handles would not exclude each other and could corrupt the file.
enum Registry {
    private static let open = Mutex<Set<String>>([])
    private static let serial = Atomic<UInt32>(0)

    /// Registers a path, or returns `false` if it is already open.
    static func claim(_ realPath: String) -> Bool {
        open.withLock { $0.insert(realPath).inserted }
    }

    static func release(_ realPath: String) {
        open.withLock { _ = $0.remove(realPath) }
    }

    static func nextSerial() -> UInt32 {
        serial.add(1, ordering: .relaxed).newValue
    }

    /// Resolves symlinks in `path`; the directory must exist, but the file need not.
    static func realPath(_ path: String) throws(LMDBError) -> String {
        if let found = resolve(path) { return found }
        let split = splitPath(path)
        guard let directory = resolve(split.directory) else {
            throw LMDBError(code: errno, call: "realpath", path: path)
        }
        return directory == "/" ? "/" + split.name : directory + "/" + split.name
    }

    static func splitPath(_ path: String) -> (directory: String, name: String) {
        guard let slash = path.utf8.lastIndex(of: UInt8(ascii: "/")) else { return (".", path) }
        let name = String(path[path.utf8.index(after: slash)...])
        return (slash == path.startIndex ? "/" : String(path[..<slash]), name)
    }

    private static func resolve(_ path: String) -> String? {
        guard let found = unsafe Glibc.realpath(path, nil) else { return nil }
        defer { unsafe free(found) }
        return unsafe String(cString: found)
    }

    /// Syncs the directory that contains `path`.
    static func syncDirectory(of path: String) throws(LMDBError) {
        let directory = splitPath(path).directory
        let descriptor = unsafe Glibc.open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else {
            throw LMDBError(code: errno, call: "open directory", path: path)
        }
        defer { Glibc.close(descriptor) }
        guard fsync(descriptor) == 0 else {
            throw LMDBError(code: errno, call: "fsync directory", path: path)
        }
    }
}
