internal import Glibc
internal import Platform

/// Lets directories on a read-only file system be served.
///
/// Each gets a temporary index directory with links to its own index files. An index that is usable is
/// read where it is; one that has to be rebuilt is written to the temporary directory.
final class ReadOnlyOverlay: Sendable {
    /// The configuration with the temporary index directories.
    let configuration: StoreConfiguration
    /// The directories whose data or indexes cannot be written.
    let directories: Set<Int>
    /// The temporary directories.
    let temporary: [String]

    init(_ original: StoreConfiguration) {
        var configuration = original
        var (directories, temporary) = (Set<Int>(), [String]())
        for (number, directory) in original.directories.enumerated() {
            let indexes = directory.indexPath ?? directory.path
            if original.disk.isReadOnly(at: directory.path) { directories.insert(number) }
            guard original.disk.isReadOnly(at: indexes) else { continue }
            directories.insert(number)
            // without one, volumes with a usable index serve all the same
            guard let made = ReadOnlyOverlay.link(indexes) else { continue }
            temporary.append(made)
            configuration.directories[number].indexPath = made
        }
        self.configuration = configuration
        self.directories = directories
        self.temporary = temporary
    }

    deinit { remove() }

    /// Removes the temporary directories.
    func remove() {
        for path in temporary { try? PosixDisk().remove(path) }
    }

    /// A new temporary directory with links to the index files in `directory`.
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

/// A path from the root, without empty and `.` components; links are not followed.
func absolutePath(_ path: String) -> String {
    var parts = PathText.components(path)
    if path.utf8.first != UInt8(ascii: "/"), let current = unsafe getcwd(nil, 0) {
        parts = PathText.components(unsafe String(cString: current)) + parts
        unsafe free(current)
    }
    return "/" + parts.filter { $0 != "." }.joined(separator: "/")
}

/// The disk as the volumes of a read-only directory see it.
struct ReadOnlyDisk: Disk {
    let base: any Disk
    /// Files that appear under these paths without being there.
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

    /// What an interrupted compaction left cannot be removed, so it is hidden.
    ///
    /// The commit marker of SeaweedFS is not: such a volume needs a writable disk to be opened.
    func exists(_ path: String) -> Bool {
        !path.hasSuffix(".cpd") && !path.hasSuffix(".cpx")
            && (openFiles[path] != nil || base.exists(path))
    }

    func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64) {
        try base.space(at: path)
    }

    func isReadOnly(at path: String) -> Bool { true }
}
