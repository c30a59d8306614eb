package import Bytes
import Glibc
import HTTPClient
import Platform
import Locks

/// A local file that is being downloaded, which gets its name only when it is complete.
package final class TargetFile: Sendable {
    /// The file's directory, or the stream's name, for messages.
    private let directory: String
    /// The file, or `nil` for a stream, which cannot be rewound.
    private let file: PendingFile?
    let descriptor: CInt
    /// The number of bytes written, the ETag of their version, and whether the progress meter's
    /// total includes the file.
    private let state = Mutex<(length: UInt64, tag: String?, isCounted: Bool)>((0, nil, false))
    private let progress: (any ProgressMeter)?

    /// Creates a directory and its parents if necessary, and checks that it is writable.
    package static func prepare(_ directory: String) throws(ClusterError) {
        var path = directory.utf8.first == UInt8(ascii: "/") ? "/" : ""
        for component in PathText.components(directory) {
            path += component + "/"
            guard unsafe mkdir(PathText.path(path), 0o777) == 0 || errno == EEXIST else {
                throw .local(path, code: errno)
            }
        }
        // Creating a file, which is discarded at once, shows that the directory is writable.
        _ = try TargetFile(in: directory)
    }

    /// Creates a nameless file in `directory`, which `parent` may give as an open descriptor;
    /// `progress` counts its bytes.
    package init(in directory: String, at parent: CInt? = nil, progress: (any ProgressMeter)? = nil)
        throws(ClusterError)
    {
        let file: PendingFile
        do {
            file = try PendingFile(in: parent == nil ? directory : ".", at: parent ?? AT_FDCWD)
        } catch {
            throw .local(directory, code: error.code)
        }
        self.directory = directory
        self.file = file
        self.progress = progress
        descriptor = file.descriptor
    }

    /// Writes to an open stream, which stays open.
    init(stream: CInt, named name: String, progress: (any ProgressMeter)?) {
        directory = name
        file = nil
        descriptor = stream
        self.progress = progress
    }

    var length: UInt64 { state.withLock { $0.length } }

    /// The headers that ask for the rest of the same version.
    var continuation: [(name: String, value: String)] {
        state.withLock { state in
            guard state.length > 0, let tag = state.tag else { return [] }
            return [("Range", "bytes=\(state.length)-"), ("If-Range", tag)]
        }
    }

    /// Notes that the progress meter's total already includes this file.
    func markCounted() { state.withLock { $0.isCounted = true } }

    /// Prepares for a response body: a 200 starts the file again, and a 206 must continue it
    /// exactly.
    func begin(_ head: ResponseHead) throws(ClusterError) {
        let (length, tag, isCounted) = state.withLock { $0 }
        let changed = ClusterError.local(
            path: directory, why: "the file changed during the download; try again")
        guard head.status == 200 else {
            guard head.header("etag") == tag,
                head.header("content-range")?.hasPrefix("bytes \(length)-") == true
            else { throw changed }
            return
        }
        if length > 0 {
            guard file != nil else { throw changed }
            guard ftruncate(descriptor, 0) == 0, lseek(descriptor, 0, SEEK_SET) == 0 else {
                throw .local(directory, code: errno)
            }
        }
        // Bytes that have to be downloaded again are added to the total.
        progress?.addToTotal(isCounted ? length : head.contentLength ?? 0)
        state.withLock { [tag = head.header("etag")] in $0 = (0, tag, true) }
    }

    /// Appends bytes; blocks on the disk.
    package func append(_ piece: ByteBuffer) throws(ClusterError) {
        let failure =
            file == nil
            ? Descriptor.writeAll(piece.readableBytesSpan, to: descriptor)
            : SparseWriter.append(piece.readableBytesSpan, to: descriptor, length: length)
        if let failure { throw .local(directory, code: failure) }
        state.withLock { $0.length += UInt64(piece.readableBytes) }
        progress?.advance(UInt64(piece.readableBytes))
    }

    /// Publishes the file under `name`, replacing any existing file.
    package func finish(as name: String, keepsPermissions: Bool = true) throws(ClusterError) {
        if keepsPermissions { file?.keepPermissions(of: "\(directory)/\(name)") }
        do {
            try file?.publish(as: PathText.bytes(name))
        } catch {
            throw .local("\(directory)/\(name)", code: error.code)
        }
    }

    /// Opens what was written for reading, without giving it a name.
    func reader() -> any DiskFile {
        guard let file else { preconditionFailure("a stream cannot be read back") }
        return file.reader()
    }
}
