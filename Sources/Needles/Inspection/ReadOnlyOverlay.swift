import Glibc
import Platform

/// Allows serving directories on a read-only file system.
///
/// Each directory gets a temporary index directory with symlinks to its index files. A usable index
/// is read in place, and a rebuilt index is written to the temporary directory.
final class ReadOnlyOverlay: Sendable {
    /// The configuration with the temporary index directories.
    let configuration: StoreConfiguration
    /// The directories whose data or indexes cannot be written.
    let directories: Set<Int>
    let temporary: [String]

    init(_ original: StoreConfiguration) {
        var configuration = original
        var directories = Set<Int>()
        var temporary = [String]()
        for (number, directory) in original.directories.enumerated()
        where original.obstacle == nil && directory.absence == nil {
            let indexes = directory.indexPath ?? directory.path
            if original.disk.isReadOnly(at: directory.path) { directories.insert(number) }
            guard original.disk.isReadOnly(at: indexes) else { continue }
            directories.insert(number)
            // Even without a temporary directory, volumes with a usable index can be served.
            guard let made = ReadOnlyOverlay.link(indexes) else { continue }
            temporary.append(made)
            configuration.directories[number].indexPath = made
        }
        self.configuration = configuration
        self.directories = directories
        self.temporary = temporary
    }

    deinit { remove() }

    func remove() {
        for path in temporary { try? PosixDisk().remove(path) }
    }

    /// Creates a temporary directory with symlinks to the index files in `directory`.
    private static func link(_ directory: String) -> String? {
        guard let path = try? ScratchDirectory.make() else { return nil }
        let source = absolutePath(directory)
        let files = ((try? PosixDisk().list(directory)) ?? []).filter { file in
            [".lmdb", ".idx"].contains { file.hasSuffix($0) }
        }
        let isLinked = files.allSatisfy { file in
            unsafe symlink(
                PathText.path("\(source)/\(file)"), PathText.path("\(path)/\(file)")) == 0
        }
        if isLinked { return path }
        try? PosixDisk().remove(path)
        return nil
    }
}

/// Returns the absolute path without empty and `.` components, leaving symlinks unresolved.
func absolutePath(_ path: String) -> String {
    var parts = PathText.components(path)
    if path.utf8.first != UInt8(ascii: "/"), let current = unsafe getcwd(nil, 0) {
        parts = PathText.components(unsafe String(cString: current)) + parts
        unsafe free(current)
    }
    return "/" + parts.filter { $0 != "." }.joined(separator: "/")
}

/// A `Disk` wrapper that rejects all writes, for the volumes of a read-only directory.
struct ReadOnlyDisk: Disk {
    let base: any Disk
    /// Files that are already open, by path; `open` returns them even if the path is not on disk.
    var openFiles: [String: any DiskFile] = [:]

    private func refusal(_ call: String, _ path: String) -> DiskError {
        DiskError(call: call, path: path, code: EROFS)
    }

    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile {
        guard mode == .read else { throw refusal("open", path) }
        if let file = openFiles[path] { return file }
        return try base.open(path, mode)
    }

    func openNameless(in directory: String) throws(DiskError) -> any DiskFile {
        throw refusal("open", directory)
    }

    func rename(_ path: String, to newPath: String) throws(DiskError) {
        throw refusal("rename", path)
    }

    func remove(_ path: String) throws(DiskError) {
        if exists(path) { throw refusal("unlink", path) }
    }

    func syncDirectory(_ path: String) {}

    func list(_ path: String) throws(DiskError) -> [String] { try base.list(path) }

    /// Returns whether a file exists, but hides the leftovers of an interrupted compaction.
    ///
    /// Recovery would otherwise try to remove them, and fail. SeaweedFS's marker of a
    /// half-committed compaction (`.cpc`) stays visible, so a volume with that marker opens only on
    /// a writable disk.
    func exists(_ path: String) -> Bool {
        !path.hasSuffix(".cpd") && !path.hasSuffix(".cpx")
            && (openFiles[path] != nil || base.exists(path))
    }

    func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64) {
        try base.space(at: path)
    }

    func isReadOnly(at path: String) -> Bool { true }
}
