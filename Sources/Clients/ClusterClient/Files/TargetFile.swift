package import Bytes
internal import Glibc
internal import HTTPClient
internal import Platform
internal import Sockets
internal import Synchronization

/// A local file that is being downloaded, which gets its name only when it is complete.
package final class TargetFile: Sendable {
    private let directory: String
    private let file: PendingFile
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
        _ = try TargetFile(in: directory)
    }

    /// Makes a new file in `directory`; `progress` counts its bytes.
    package init(in directory: String, progress: (any ProgressMeter)? = nil) throws(ClusterError) {
        self.progress = progress
        self.directory = directory
        do {
            file = try PendingFile(in: directory)
        } catch {
            throw .local(directory, code: error.code)
        }
    }

    /// Adds the file's length to the total of the progress meter.
    func expect(_ bytes: UInt64) { progress?.addToTotal(bytes) }

    /// Appends bytes; blocks on the disk.
    package func append(_ piece: ByteBuffer) throws(ClusterError) {
        if let code = Descriptor.writeAll(piece.readableBytesSpan, to: file.descriptor) {
            throw .local(directory, code: code)
        }
        progress?.advance(UInt64(piece.readableBytes))
    }

    /// Publishes the file under `name`, replacing any existing file but keeping its permissions.
    package func finish(as name: String) throws(ClusterError) {
        file.keepPermissions(of: "\(directory)/\(name)")
        do {
            try file.publish(as: PathText.bytes(name))
        } catch {
            throw .local("\(directory)/\(name)", code: error.code)
        }
    }

    /// Opens what was written for reading, without giving it a name.
    func reader() -> any DiskFile { file.reader() }
}

/// Streams a response body to a file, pausing the connection while the disk is busy.
///
/// Confined to its event loop.
final class FileReceiver: ResponseReceiver {
    /// The request in progress, set once it has been sent.
    weak var call: ClientCall?
    private let file: TargetFile
    private let loop: Loop
    private var then: ((Result<ClientResponse, any Error>) -> Void)?
    private var head: ResponseHead?
    /// The start of the body of an error response.
    private var text = ByteBuffer()
    private var waiting: [ByteBuffer] = []
    private var isWriting = false
    private var hasEnded = false

    /// The number of bytes after which the rest of an error response is discarded.
    private static let textLimit = 4096

    /// Creates a receiver that calls `then` once the body has been written to `file`.
    init(
        _ file: TargetFile, on loop: Loop,
        then: @escaping (Result<ClientResponse, any Error>) -> Void
    ) {
        self.file = file
        self.loop = loop
        self.then = then
    }

    func begin(_ head: ResponseHead) {
        self.head = head
        if head.status == 200, let length = head.contentLength { file.expect(length) }
    }

    func receive(_ piece: ByteBuffer) {
        guard head?.status == 200 else {
            if text.readableBytes < FileReceiver.textLimit { text.writeImmutableBuffer(piece) }
            return
        }
        waiting.append(piece)
        call?.pause()
        write()
    }

    func end() {
        hasEnded = true
        write()
    }

    func failed(_ error: ClientError) { finish(.failure(error)) }

    private func write() {
        guard !isWriting, then != nil else { return }
        guard !waiting.isEmpty else {
            call?.resume()
            if hasEnded, let head { finish(.success(ClientResponse(head: head, body: text))) }
            return
        }
        let piece = waiting.removeFirst()
        isWriting = true
        loop.run({ [file] in try file.append(piece) }, on: FileThreads.pool) { [self] result in
            isWriting = false
            switch result {
            case .success: write()
            case .failure(let error):
                call?.cancel()
                finish(.failure(error))
            }
        }
    }

    private func finish(_ result: Result<ClientResponse, any Error>) {
        let then = then
        self.then = nil
        then?(result)
    }
}
