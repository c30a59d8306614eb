import Glibc
import HTTPClient
package import Model
package import Platform
import Locks

/// Fetches files into a directory.
package final class Downloader: Sendable {
    /// The maximum length of a file name in bytes.
    private static let nameLimit = 255

    private let cluster: ClusterClient
    private let reader: FileReader
    private let directory: String
    private let progress: (any ProgressMeter)?
    /// Whether a server keeps its data in the directory, so that no file may be overwritten.
    private let isServerDirectory: Bool
    /// The file names that this run has used.
    private let names = Mutex<Set<String>>([])

    /// Creates a downloader that saves to `directory`, and reports bytes to `progress`.
    package init(cluster: ClusterClient, directory: String, progress: (any ProgressMeter)?) {
        self.cluster = cluster
        reader = FileReader(cluster)
        self.directory =
            directory.count > 1 && directory.hasSuffix("/")
            ? String(directory.dropLast()) : directory
        self.progress = progress
        isServerDirectory = StoreFiles.belongsToServer(directory)
    }

    /// Fetches one file; returns its path.
    package func fetch(_ fid: String) async -> Result<String, ClusterError> {
        do throws(ClusterError) {
            let (file, head) = try await download(fid)
            let name = claim(head, fid)
            let replaces = PosixDisk().exists("\(directory)/\(name)")
            try file.finish(as: name)
            if replaces { cluster.console?.notice("replaced \(directory)/\(name)") }
            return .success("\(directory)/\(name)")
        } catch {
            return .failure(error)
        }
    }

    /// Fetches one file to `path`, which may be a pipe or device, or `-` for standard output.
    package func fetch(_ fid: String, to path: String) async throws(ClusterError) {
        guard path != "-" else {
            _ = try await reader.download(
                fid,
                into: TargetFile(
                    stream: STDOUT_FILENO, named: "standard output", progress: progress))
            return
        }
        var status = stat()
        guard unsafe lstat(PathText.path(path), &status) == 0, status.st_mode & S_IFMT != S_IFREG
        else {
            let name = PathText.components(path).last ?? path
            let parent = String(decoding: path.utf8.dropLast(name.utf8.count), as: UTF8.self)
            let file = try TargetFile(in: parent.isEmpty ? "." : parent, progress: progress)
            _ = try await reader.download(fid, into: file)
            return try file.finish(as: name)
        }
        // Opening empties the target of a link, which a wrong id must not cause.
        _ = try await reader.head(fid)
        let stream = unsafe Glibc.open(PathText.path(path), O_WRONLY | O_TRUNC | O_CLOEXEC)
        guard stream >= 0 else { throw .local(path, code: errno) }
        defer { close(stream) }
        _ = try await reader.download(
            fid, into: TargetFile(stream: stream, named: path, progress: progress))
    }

    /// Returns the path under which ``fetch(_:)`` would save a file, if it is stored.
    package func path(for fid: String) async throws(ClusterError) -> String {
        let head = try await FileChecker(cluster).check(fid)
        return "\(directory)/\(claim(head, fid))"
    }

    /// Fetches one file into an anonymous temporary file.
    package func open(_ id: FileID) async throws(ClusterError) -> any DiskFile {
        try await download("\(id)").file.reader()
    }

    private func download(
        _ fid: String
    ) async throws(ClusterError) -> (file: TargetFile, head: ResponseHead) {
        let file = try TargetFile(in: directory, progress: progress)
        let head = try await reader.download(fid, into: file)
        return (file, head)
    }

    /// Reserves and returns the file name under which a download is saved.
    ///
    /// `fid` is appended to the stored name if that is too long, was used by another download, or
    /// conflicts with a server's files.
    private func claim(_ head: ResponseHead, _ fid: String) -> String {
        let name = DispositionName.parse(head.header("content-disposition") ?? "") ?? fid
        let isUnusable =
            PathText.bytes(name).count > Downloader.nameLimit
            || (isServerDirectory
                && (StoreFiles.isReserved(name) || PosixDisk().exists("\(directory)/\(name)")))
        return names.withLock { names in
            let chosen =
                isUnusable || names.contains(name) ? Downloader.name(name, with: fid) : name
            names.insert(chosen)
            return chosen
        }
    }

    /// Appends a file id to a name, shortening the name to fit the length limit.
    package static func name(_ name: String, with fid: String) -> String {
        var stem = name
        while !stem.isEmpty, PathText.bytes(stem).count + 1 + fid.utf8.count > nameLimit {
            stem.unicodeScalars.removeLast()
        }
        return "\(stem)-\(fid)"
    }
}
