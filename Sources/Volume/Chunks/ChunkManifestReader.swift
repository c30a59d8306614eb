import Bytes
import Model
import Needles
import Platform
import Sockets

/// A failure to read a chunk of a large file.
///
/// Each chunk is stored as a file of its own, and a manifest lists their file ids.
struct ChunkError: Error, Equatable, CustomStringConvertible {
    /// The HTTP status that a request for the chunk got, or would get.
    let status: Int
    let fileID: FileID
    /// Details of the failure; empty if the status is sufficient.
    var reason = ""

    var description: String {
        "Read chunk needle error: [\(status)] \(fileID)" + (reason.isEmpty ? "" : ": \(reason)")
    }
}

/// Locates and opens the chunks of large files.
///
/// Methods are called on the event loop, and call `then` on it once, possibly synchronously.
protocol ChunkFetcher: Sendable {
    /// Opens a reader of a chunk's decompressed content, or fails with `ChunkError`.
    func open(_ chunk: FileID, on loop: Loop, then: @escaping ChunkCompletion)
    /// Calls `then` with the error of the first missing or unavailable chunk, or with `nil` if it
    /// finds none.
    ///
    /// Called before the HTTP response starts. Only a bounded number of chunks are checked.
    func firstMissing(of chunks: [FileID], on loop: Loop, then: @escaping (ChunkError?) -> Void)
}

/// Reads a file that is stored as chunks; one chunk is open at a time.
final class ChunkManifestReader: ContentReader {
    private let manifest: ChunkManifest
    private let fetcher: any ChunkFetcher
    private let loop: Loop
    private var open: (index: Int, reader: any ContentReader)?

    init(_ manifest: ChunkManifest, fetcher: any ChunkFetcher, on loop: Loop) {
        self.manifest = manifest
        self.fetcher = fetcher
        self.loop = loop
    }

    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        let index = manifest.index(endingAfter: offset)
        guard index < manifest.chunks.count else {
            return then(.failure(ContentEndedEarly(offset: offset)))
        }
        let chunk = manifest.chunks[index]
        if offset < chunk.offset {
            let gap = Int(min(chunk.offset - offset, UInt64(count)))
            return then(.success(ByteBuffer(repeating: 0, count: gap)))
        }
        let part = Int(min(chunk.end - offset, UInt64(count)))
        if let open, open.index == index {
            return read(chunk, open.reader, at: offset, count: part, then)
        }
        open = nil
        fetcher.open(chunk.fileID, on: loop) { [self] result in
            switch result {
            case .success(let reader):
                open = (index, reader)
                read(chunk, reader, at: offset, count: part, then)
            case .failure(let error): then(.failure(error))
            }
        }
    }

    private func read(
        _ chunk: ChunkManifest.Chunk, _ reader: any ContentReader, at offset: UInt64, count: Int,
        _ then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        reader.read(at: offset - chunk.offset, count: count) { result in
            then(
                result.mapError { error in
                    error as? ChunkError
                        ?? ChunkError(
                            status: error.lacksShards ? 503 : 500, fileID: chunk.fileID,
                            reason: "\(error)")
                })
        }
    }
}

extension ChunkManifest {
    /// Returns the chunks that overlap `ranges`, in file order and once each.
    func chunks(in ranges: [ByteRange]) -> [FileID] {
        var taken = Set<Int>()
        for range in ranges where range.length > 0 {
            var index = index(endingAfter: range.start)
            while index < chunks.count, chunks[index].offset < range.start + range.length {
                taken.insert(index)
                index += 1
            }
        }
        return taken.sorted().map { chunks[$0].fileID }
    }
}
