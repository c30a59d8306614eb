import Bytes
package import ClusterClient
import Glibc
import Needles
import Platform

/// Exports into a directory.
///
/// It replaces no file and follows no symbolic link below the directory. A file that is there already
/// is left alone, so a repeated export continues an interrupted one.
package final class DirectoryTarget: ExportTarget {
    private let path: String
    private let root: OpenDirectory
    /// The paths that this run has exported to.
    ///
    /// Without them, a second file with the same name and content would seem to be exported
    /// already.
    private let names: NameSet

    /// Opens the directory, creating it if necessary; throws if it is a server's data directory.
    package init(_ path: String) throws(ClientFailure) {
        names = try NameSet()
        self.path = path
        let name = PathText.path(path)
        guard unsafe mkdir(name, 0o777) == 0 || errno == EEXIST else {
            throw ClientFailure(writing: path, code: errno)
        }
        do {
            root = try OpenDirectory(path)
        } catch {
            throw ClientFailure(writing: path, code: error.code)
        }
        guard !root.holdsVolumes else {
            throw ClientFailure(
                "\(path) is a data directory, where a server could take an exported file for a "
                    + "volume: choose another directory")
        }
    }

    package func add(
        _ content: ExportContent, at path: ExportPath, modified: UInt64?
    ) throws -> ExportAttempt {
        guard try names.claim(path) else { return .taken }
        var parent = root
        defer { withExtendedLifetime(parent) {} }
        do {
            for name in path.directories {
                let child = try output { () throws(DiskError) in
                    try parent.enter(PathText.text(name))
                }
                guard let child else { return .taken }
                parent = child
            }
            return try save(content, as: path.name, in: parent.descriptor, modified: modified)
        } catch let error as OutputError {
            let failure = ClientFailure(
                writing: "\(self.path)/\(PathText.shown(PathText.text(path.bytes)))",
                code: error.code)
            switch error.code {
            // File systems such as exFAT and SMB reject invalid names with these codes.
            case EINVAL, EILSEQ, ENAMETOOLONG, ENOENT: return .refused
            case EACCES where !path.directories.isEmpty, EPERM where !path.directories.isEmpty,
                EMLINK:
                return .taken
            case EFBIG: throw NeedleError.io(failure.description)
            default: throw failure
            }
        }
    }

    /// Makes the files durable.
    package func finish(_ coverage: ExportCoverage) throws -> String? {
        guard Descriptor.syncFileSystem(of: root.descriptor) else {
            throw ClientFailure(writing: path, code: errno)
        }
        return nil
    }

    /// An error in writing to the directory, as opposed to an error in reading from the volume.
    private struct OutputError: Error { let code: CInt }

    private func save(
        _ content: ExportContent, as name: [UInt8], in parent: CInt, modified: UInt64?
    ) throws -> ExportAttempt {
        var status = stat()
        let terminated = DirectoryTarget.terminated(name)
        if unsafe fstatat(parent, terminated, &status, AT_SYMLINK_NOFOLLOW) == 0 {
            let isCandidate = status.st_mode & S_IFMT == S_IFREG && status.st_size == content.length
            return try isCandidate && holds(content, terminated, in: parent) ? .present : .taken
        }
        let file = try output { () throws(DiskError) in try PendingFile(in: ".", at: parent) }
        try content.produce { piece in
            let code = Descriptor.writeAll(Array(piece.readableBytesView), to: file.descriptor)
            if let code { throw OutputError(code: code) }
        }
        if let modified {
            let time = timespec(tv_sec: Int(modified), tv_nsec: 0)
            unsafe futimens(file.descriptor, [time, time])
        }
        try output { () throws(DiskError) in try file.publish(as: name) }
        return .saved
    }

    /// Returns whether the existing file `name`, whose length matches, equals `content`.
    private func holds(_ content: ExportContent, _ name: [CChar], in parent: CInt) throws -> Bool {
        let file = unsafe openat(parent, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
        guard file >= 0 else { return false }
        defer { close(file) }
        var isSame = true
        try content.produce { piece in
            guard isSame else { return }
            var found = [UInt8](repeating: 0, count: piece.readableBytes)
            isSame =
                unsafe read(file, &found, found.count) == found.count
                && found == Array(piece.readableBytesView)
        }
        return isSame
    }

    private func output<Value>(_ body: () throws(DiskError) -> Value) throws(OutputError) -> Value {
        do { return try body() } catch { throw OutputError(code: error.code) }
    }

    private static func terminated(_ name: [UInt8]) -> [CChar] {
        name.map { CChar(bitPattern: $0) } + [0]
    }
}
