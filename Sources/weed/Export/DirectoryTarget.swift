internal import Bytes
internal import ClusterClient
internal import Glibc
internal import Platform

/// Exports into a directory.
///
/// It replaces no file and follows no symbolic link below the directory.
final class DirectoryTarget: ExportTarget {
    private let path: String
    private let root: CInt
    /// A file gets its name only when it is complete.
    private let temporary = ".weed-export-\(String(UInt64.random(in: .min ... .max), radix: 16))"

    /// Creates the directory if its parent exists.
    init(_ path: String) throws(CommandFailure) {
        self.path = path
        let name = PathText.path(path)
        guard unsafe mkdir(name, 0o777) == 0 || errno == EEXIST else {
            throw CommandFailure(writing: path, code: errno)
        }
        unsafe root = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard root >= 0 else { throw CommandFailure(writing: path, code: errno) }
        guard !DirectoryTarget.holdsVolumes(root) else {
            throw CommandFailure(
                "\(path) is a data directory, where a server could take an exported file for a "
                    + "volume: choose another -o")
        }
    }

    deinit { close(root) }

    func add(_ content: ExportContent, at path: ExportPath, modified: UInt64?) throws -> Bool {
        var parent = root
        defer { if parent != root { close(parent) } }
        for name in path.directories {
            guard let child = try enter(name, in: parent) else { return false }
            if parent != root { close(parent) }
            parent = child
        }
        let name = DirectoryTarget.terminated(path.name)
        var status = stat()
        guard unsafe fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) != 0 else { return false }
        let file = unsafe openat(parent, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o666)
        guard file >= 0 else { throw failure(path, errno) }
        do {
            try content.produce { piece in
                guard let code = Terminal.write(Array(piece.readableBytesView), to: file) else {
                    return
                }
                throw failure(path, code)
            }
        } catch {
            close(file)
            unsafe unlinkat(parent, temporary, 0)
            throw error
        }
        if let modified {
            let time = timespec(tv_sec: Int(modified), tv_nsec: 0)
            unsafe futimens(file, [time, time])
        }
        guard close(file) == 0, unsafe renameat(parent, temporary, parent, name) == 0 else {
            let code = errno
            unsafe unlinkat(parent, temporary, 0)
            throw failure(path, code)
        }
        return true
    }

    func finish() {}

    /// Opens a subdirectory, creating it if necessary; `nil` if the name belongs to something else.
    private func enter(_ bytes: [UInt8], in parent: CInt) throws(CommandFailure) -> CInt? {
        let name = DirectoryTarget.terminated(bytes)
        guard unsafe mkdirat(parent, name, 0o777) == 0 || errno == EEXIST else {
            throw CommandFailure(writing: path, code: errno)
        }
        let child = unsafe openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard child >= 0 else {
            guard errno == ENOTDIR || errno == ELOOP else {
                throw CommandFailure(writing: path, code: errno)
            }
            return nil
        }
        guard DirectoryTarget.holdsVolumes(child) else { return child }
        close(child)
        return nil
    }

    private static func holdsVolumes(_ directory: CInt) -> Bool {
        var status = stat()
        return unsafe fstatat(directory, "vol_dir.uuid", &status, AT_SYMLINK_NOFOLLOW) == 0
    }

    private static func terminated(_ name: [UInt8]) -> [CChar] {
        name.map { CChar(bitPattern: $0) } + [0]
    }

    private func failure(_ file: ExportPath, _ code: CInt) -> CommandFailure {
        CommandFailure(writing: "\(path)/\(Terminal.line(PathText.text(file.bytes)))", code: code)
    }
}

extension CommandFailure {
    /// Output could not be written, with this `errno`.
    init(writing path: String, code: CInt) {
        self.init("cannot write \(ClusterError.local(path, code: code))")
    }
}
