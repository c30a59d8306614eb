import Bytes
import Glibc
import Platform

/// Splits an upload into chunks: a regular file into ranges, a pipe into buffers.
package struct ChunkReader {
    /// The argument that names standard input.
    package static let standardInput = "-"
    /// The maximum size of a chunk from a pipe, since it is held in memory.
    static let pipeLimit = 256 << 20
    /// The maximum total size of a pipe's chunks in flight, unless a single chunk is larger.
    static let pipeBytesInFlight = 64 << 20

    private enum Source {
        case file(SourceFile)
        case pipe(SourcePipe)
    }

    /// The path to show in messages.
    package let path: String
    /// The file name to store with the upload.
    package var name: String
    /// The modification time in Unix seconds.
    let modified: Int
    /// The number of bytes returned so far.
    package private(set) var offset: UInt64 = 0
    private let source: Source
    private let chunkBytes: UInt64?

    /// Opens a regular file or, with `takesPipes`, a pipe or device.
    ///
    /// If `chunkBytes` is `nil`, the input is not split.
    package init(
        _ path: String, chunkBytes: UInt64?, takesPipes: Bool, patience: Patience = Patience()
    ) async throws(ClusterError) {
        self.chunkBytes = chunkBytes
        name = ChunkReader.name(of: path)
        self.path = path == ChunkReader.standardInput ? "standard input" : path
        if takesPipes, try ChunkReader.size(of: path) == nil {
            let pipe = try await FileThreads.run { () throws(ClusterError) in
                try SourcePipe(path, patience)
            }
            source = .pipe(pipe)
            modified = time(nil)
        } else {
            let file = try SourceFile(path)
            source = .file(file)
            modified = file.modified
        }
    }

    /// Returns the file name under which `path` is stored by default.
    package static func name(of path: String) -> String {
        path == standardInput ? "stdin" : PathText.components(path).last ?? path
    }

    /// Returns a file's size, or `nil` for a pipe or device.
    ///
    /// Throws if `path` is a directory or cannot be accessed.
    package static func size(of path: String) throws(ClusterError) -> UInt64? {
        guard path != standardInput else { return nil }
        let status = try SourceFile.status(path)
        return status.st_mode & S_IFMT == S_IFREG ? UInt64(max(0, status.st_size)) : nil
    }

    /// Whether the input is a pipe or device, whose reads may block indefinitely.
    var isPipe: Bool { if case .pipe = source { true } else { false } }

    /// How many chunks may be sent at once, at most `limit`.
    func parallelChunks(_ limit: Int) -> Int {
        isPipe ? max(1, min(limit, ChunkReader.pipeBytesInFlight / pipeChunkBytes)) : limit
    }

    private var pipeChunkBytes: Int {
        Int(min(chunkBytes ?? .max, UInt64(ChunkReader.pipeLimit)))
    }

    /// The next chunk; `nil` at the end.
    package mutating func next() async throws(ClusterError) -> UploadBody.Content? {
        let content: UploadBody.Content
        switch source {
        case .file(let file):
            content = .file(file, offset..<min(file.size, offset + (chunkBytes ?? file.size)))
        case .pipe(let pipe):
            let count = pipeChunkBytes
            content = .bytes(
                try await FileThreads.run { () throws(ClusterError) in try pipe.read(count) })
            guard chunkBytes != nil || offset == 0 || content.count == 0 else {
                throw .local(
                    path: path,
                    why: "a pipe of more than \(count >> 20) MB must be split: remove -maxMB=0")
            }
        }
        offset += UInt64(content.count)
        return content.count == 0 ? nil : content
    }
}
