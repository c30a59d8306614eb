package import Bytes
import Glibc
import HTTPServer
import Platform
import Sockets

/// A local file that is being uploaded.
package struct SourceFile: Sendable {
    let path: String
    /// The last component of the path.
    let name: String
    /// The size in bytes when the file was opened.
    let size: UInt64
    /// The modification time in Unix seconds.
    let modified: Int
    private let file: any DiskFile

    /// The maximum number of bytes to read at a time.
    static let pieceBytes = 256 << 10

    /// Opens a regular file.
    init(_ path: String) throws(ClusterError) {
        self.path = path
        name = PathText.components(path).last ?? "file"
        let status = try SourceFile.status(path)
        guard status.st_mode & S_IFMT == S_IFREG else {
            throw .local(path: path, why: "not a regular file")
        }
        size = UInt64(max(0, status.st_size))
        modified = status.st_mtim.tv_sec
        do {
            file = try PosixDisk().open(path, .read)
        } catch {
            throw .local(path, code: error.code)
        }
        // The files of /proc, and of some FUSE file systems, would be stored empty.
        guard size > 0 || (try? read(0..<1)) == nil else {
            throw .local(
                path: path, why: "has content, but a size of 0; upload it from standard input")
        }
    }

    /// Returns the result of `stat`, or throws if `path` is a directory.
    static func status(_ path: String) throws(ClusterError) -> stat {
        var status = stat()
        guard unsafe stat(PathText.path(path), &status) == 0 else {
            throw .local(path, code: errno)
        }
        guard status.st_mode & S_IFMT != S_IFDIR else {
            throw .local(
                path: path, why: "is a directory; use -dir=<directory> to upload its files")
        }
        return status
    }

    /// Reads a range of the file; blocks on the disk.
    func read(_ range: Range<UInt64>) throws(ClusterError) -> ByteBuffer {
        var buffer = ByteBuffer()
        let wanted = Int(range.upperBound - range.lowerBound)
        let count = try unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: wanted) {
            space throws(ClusterError) in
            let target = unsafe UnsafeMutableRawBufferPointer(rebasing: space[..<wanted])
            do throws(DiskError) {
                return try unsafe file.read(into: target, at: range.lowerBound)
            } catch {
                throw .local(path, code: error.code)
            }
        }
        guard count == wanted else {
            throw .local(path: path, why: "was truncated during the upload; try again")
        }
        return buffer
    }
}

/// The thread pool for a command's blocking file I/O.
enum FileThreads {
    static let pool = WorkerPool(name: "files", count: 4)

    /// Runs `job` on the pool and returns its result.
    static func run<Value: Sendable>(
        _ job: @escaping @Sendable () throws(ClusterError) -> Value
    ) async throws(ClusterError) -> Value {
        let result: Result<Value, ClusterError> = await withCheckedContinuation { continuation in
            pool.submit { continuation.resume(returning: Result(catching: job)) }
        }
        return try result.get()
    }
}

/// A multipart upload body, whose content is read from a file or from memory as it is sent.
package struct UploadBody: Sendable {
    fileprivate let head: ByteBuffer
    fileprivate let tail: ByteBuffer
    fileprivate let content: Content
    /// The value of the `Content-Type` header.
    package let contentType: String
    /// Whether a server treats the upload as a JPEG; never true for chunks and manifests.
    let isJPEG: Bool

    /// The payload of an upload.
    package enum Content: Sendable {
        case file(SourceFile, Range<UInt64>)
        case bytes(ByteBuffer)

        /// The size in bytes.
        package var count: Int {
            switch self {
            case .file(_, let range): Int(range.upperBound - range.lowerBound)
            case .bytes(let buffer): buffer.readableBytes
            }
        }
    }

    /// Creates a single-part body with a file name and an optional content type.
    package init(_ content: Content, name: String, mime: String? = nil, isExact: Bool = false) {
        let boundary =
            "weed-\(UInt64.random(in: .min ... .max))-\(UInt64.random(in: .min ... .max))"
        var text = "--\(boundary)\r\nContent-Disposition: form-data; name=\"file\"; "
        text += UploadBody.parameter(name) + "\r\n"
        if let mime { text += "Content-Type: \(mime)\r\n" }
        // A server rotates no picture that has this header.
        if isExact { text += "Idempotency-Key: \(boundary)\r\n" }
        head = ByteBuffer(string: text + "\r\n")
        tail = ByteBuffer(string: "\r\n--\(boundary)--\r\n")
        self.content = content
        isJPEG =
            !isExact && mime == nil
            && [".jpg", ".jpeg"].contains(where: name.lowercased().hasSuffix)
        contentType = "multipart/form-data; boundary=\(boundary)"
    }

    /// The size of the whole body in bytes.
    package var length: Int { head.readableBytes + content.count + tail.readableBytes }

    /// Formats a file name as a `Content-Disposition` parameter, percent-encoded if necessary.
    static func parameter(_ name: String) -> String {
        let isPlain = name.utf8.allSatisfy {
            (0x20...0x7e).contains($0) && $0 != 0x22 && $0 != 0x5c
        }
        return isPlain
            ? "filename=\"\(name)\"" : "filename*=utf-8''\(name.queryEscaped)"
    }
}

/// Supplies an ``UploadBody`` to the HTTP client in pieces; confined to its event loop.
final class UploadSource: BodySource {
    private let loop: Loop
    private var head: ByteBuffer?
    private var content: UploadBody.Content?
    private var tail: ByteBuffer?

    init(_ body: UploadBody, on loop: Loop) {
        self.loop = loop
        head = body.head
        content = body.content
        tail = body.tail
    }

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        if let piece = head {
            head = nil
            return then(.success(piece))
        }
        switch content {
        case .bytes(let piece)? where piece.readableBytes > 0:
            content = nil
            then(.success(piece))
        case .file(let file, let range)? where !range.isEmpty:
            let end = min(range.upperBound, range.lowerBound + UInt64(SourceFile.pieceBytes))
            content = .file(file, end..<range.upperBound)
            loop.run(
                { try file.read(range.lowerBound..<end) }, on: FileThreads.pool
            ) { then($0.map { $0 }) }
        default:
            content = nil
            let last = tail
            tail = nil
            then(.success(last))
        }
    }

    func finished() {
        head = nil
        content = nil
        tail = nil
    }
}
