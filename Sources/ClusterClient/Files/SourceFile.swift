package import Bytes
internal import Glibc
internal import HTTPServer
internal import Platform
internal import Sockets

/// A file of this machine that is being uploaded.
package struct SourceFile: Sendable {
    /// Where it is.
    let path: String
    /// Its name without directories.
    let name: String
    /// Bytes it had when it was opened.
    let size: UInt64
    /// Seconds since 1970 of its last change.
    let modified: Int
    private let file: any DiskFile

    /// Most bytes of a file that are in memory at once, for each piece that is under way.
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
    }

    /// The status of anything but a directory.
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

    /// Reads a piece; may wait for the disk.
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

/// Threads of a command that may wait for the disk.
enum FileThreads {
    static let pool = WorkerPool(name: "files", count: 4)

    /// Runs a job on one of them.
    static func run<Value: Sendable>(
        _ job: @escaping @Sendable () throws(ClusterError) -> Value
    ) async throws(ClusterError) -> Value {
        let result: Result<Value, ClusterError> = await withCheckedContinuation { continuation in
            pool.submit { continuation.resume(returning: Result(catching: job)) }
        }
        return try result.get()
    }
}

/// A multipart body around a part of a file, read as it is sent.
package struct UploadBody: Sendable {
    fileprivate let head: ByteBuffer
    fileprivate let tail: ByteBuffer
    fileprivate let content: Content
    /// The value of the `Content-Type` header.
    package let contentType: String
    /// Whether a server takes it for a whole JPEG; chunks and manifests are sent with a type of their own.
    let isJPEG: Bool

    /// What is uploaded.
    package enum Content: Sendable {
        /// A range of a file.
        case file(SourceFile, Range<UInt64>)
        /// Bytes in memory.
        case bytes(ByteBuffer)

        /// How many bytes it is.
        package var count: Int {
            switch self {
            case .file(_, let range): Int(range.upperBound - range.lowerBound)
            case .bytes(let buffer): buffer.readableBytes
            }
        }
    }

    /// A body of one part with the name and, when given, the type of its file.
    package init(_ content: Content, name: String, mime: String? = nil) {
        let boundary =
            "weed-\(UInt64.random(in: .min ... .max))-\(UInt64.random(in: .min ... .max))"
        var text = "--\(boundary)\r\nContent-Disposition: form-data; name=\"file\"; "
        text += UploadBody.parameter(name) + "\r\n"
        if let mime { text += "Content-Type: \(mime)\r\n" }
        head = ByteBuffer(string: text + "\r\n")
        tail = ByteBuffer(string: "\r\n--\(boundary)--\r\n")
        self.content = content
        isJPEG = mime == nil && [".jpg", ".jpeg"].contains(where: name.lowercased().hasSuffix)
        contentType = "multipart/form-data; boundary=\(boundary)"
    }

    /// Bytes of the whole body.
    package var length: Int { head.readableBytes + content.count + tail.readableBytes }

    /// A file name as a parameter of `Content-Disposition`; what a header cannot hold is escaped.
    static func parameter(_ name: String) -> String {
        let isPlain = name.utf8.allSatisfy {
            (0x20...0x7e).contains($0) && $0 != 0x22 && $0 != 0x5c
        }
        return isPlain
            ? "filename=\"\(name)\"" : "filename*=utf-8''\(name.queryEscaped)"
    }
}

/// Reads a body piece by piece while it is sent.
///
/// Confined to its event loop.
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
        (head, content, tail) = (nil, nil, nil)
    }
}
