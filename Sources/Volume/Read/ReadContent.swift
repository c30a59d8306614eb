import Bytes
import Needles
import Platform
import Sockets
import Locks

/// The source of a file's bytes in a response.
enum ReadContent: Sendable {
    case bytes(ByteBuffer)
    /// A range of the volume's data file.
    case file(FileBody)
    /// Gzip data that is too large to buffer, and is decompressed while it is sent.
    case inflated(StoredNeedle.Body, length: UInt64)
    /// A large file whose chunks are stored as separate files.
    case chunks(ChunkManifest)

    /// The length as sent, in bytes.
    var length: UInt64 {
        switch self {
        case .bytes(let buffer): UInt64(buffer.readableBytes)
        case .file(let file): file.length
        case .inflated(_, let length): length
        case .chunks(let manifest): manifest.length
        }
    }

    /// Wraps a body that is sent as stored.
    init(_ body: StoredNeedle.Body) {
        switch body {
        case .bytes(let buffer): self = .bytes(buffer)
        case .file(let file): self = .file(file)
        }
    }

    /// The read size for streamed bodies.
    ///
    /// Throughput in GB/s over loopback with 64 MB files: 2.0 at 64 KiB, 1.4 to 2.7 at 128 KiB, 2.8
    /// at 160 KiB, 1.8 at 256 KiB, 2.2 at 2 MiB, and 1.5 with `sendfile`.
    static let pieceBytes = 160 << 10
}

/// Reads byte ranges of a file asynchronously, one at a time; confined to its event loop.
protocol ContentReader: AnyObject {
    /// Reads between 1 and `count` bytes at `offset`; the range must lie within the content.
    ///
    /// `then` is called once on the loop, possibly synchronously.
    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void)
}

extension ReadContent {
    func makeReader(_ chunks: @autoclosure () -> any ChunkFetcher, pool: WorkerPool, on loop: Loop)
        -> any ContentReader
    {
        switch self {
        case .bytes(let buffer): StoredReader(.bytes(buffer), pool: pool, on: loop)
        case .file(let file): StoredReader(.file(file), pool: pool, on: loop)
        case .inflated(let body, _): InflateReader(body, pool: pool, on: loop)
        case .chunks(let manifest):
            ChunkManifestReader(manifest, fetcher: chunks(), on: loop)
        }
    }
}

/// The content ended before its announced length.
struct ContentEndedEarly: Error, CustomStringConvertible {
    let offset: UInt64
    var description: String { "content is truncated at byte \(offset)" }
}

/// Reads stored bytes without decoding them.
///
/// Cached data is read on the event loop, and everything else on the worker pool.
final class StoredReader: ContentReader {
    private let body: StoredNeedle.Body
    private let pool: WorkerPool
    private let loop: Loop
    /// The buffer of the previous read, reused once it has been sent.
    private var piece = ByteBuffer()

    init(_ body: StoredNeedle.Body, pool: WorkerPool, on loop: Loop) {
        self.body = body
        self.pool = pool
        self.loop = loop
    }

    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        guard case .file(let file) = body else {
            return then(Result { try body.part(at: offset, count: count) })
        }
        do {
            if let bytes = try cached(file, at: offset, count: count) {
                return then(.success(bytes))
            }
        } catch {
            return then(.failure(error))
        }
        loop.run({ [body] in try body.part(at: offset, count: count) }, on: pool, then: then)
    }

    private func cached(
        _ file: FileBody, at offset: UInt64, count: Int
    ) throws(NeedleError) -> ByteBuffer? {
        var bytes = ByteBuffer()
        swap(&bytes, &piece)
        bytes.clear(minimumCapacity: count)
        guard try file.readCached(into: &bytes, at: offset, count: count) else { return nil }
        piece = bytes
        return bytes
    }
}

extension StoredNeedle.Body {
    /// Reads up to `count` bytes, possibly blocking; throws if `offset` is at or past the end.
    fileprivate func part(at offset: UInt64, count: Int) throws -> ByteBuffer {
        let bytes = try read(at: offset, count: count)
        guard bytes.readableBytes > 0 else { throw ContentEndedEarly(offset: offset) }
        return bytes
    }
}

/// Decompresses a gzip body as it is read.
///
/// Seeking backward restarts decompression from the beginning.
final class InflateReader: ContentReader {
    private let state: Inflating
    private let pool: WorkerPool
    private let loop: Loop

    init(_ body: StoredNeedle.Body, pool: WorkerPool, on loop: Loop) {
        state = Inflating(body)
        self.pool = pool
        self.loop = loop
    }

    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        loop.run({ [state] in try state.read(at: offset, count: count) }, on: pool, then: then)
    }

    /// The decompression state, used by one pool thread at a time.
    private final class Inflating: Sendable {
        private let body: StoredNeedle.Body
        private let inflater = Mutex<Inflater?>(nil)

        init(_ body: StoredNeedle.Body) { self.body = body }

        func read(at offset: UInt64, count: Int) throws -> ByteBuffer {
            try inflater.withLock { inflater in
                if inflater.map({ $0.position > offset }) ?? true { inflater = try Inflater(body) }
                guard let inflater else { throw ContentEndedEarly(offset: offset) }
                while inflater.position < offset {
                    let rest = offset - inflater.position
                    let skipped = try inflater.next(
                        limit: Int(min(rest, UInt64(ReadContent.pieceBytes))))
                    guard skipped.readableBytes > 0 else {
                        throw ContentEndedEarly(offset: inflater.position)
                    }
                }
                let bytes = try inflater.next(limit: count)
                guard bytes.readableBytes > 0 else {
                    throw ContentEndedEarly(offset: inflater.position)
                }
                return bytes
            }
        }
    }
}

/// Reads an upload that is buffered in a spool (a temporary file).
final class SpoolReader: ContentReader {
    private let spool: Spool
    private let pool: WorkerPool
    private let loop: Loop

    init(_ spool: Spool, pool: WorkerPool, on loop: Loop) {
        self.spool = spool
        self.pool = pool
        self.loop = loop
    }

    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        loop.run({ [spool] in try spool.read(at: offset, upTo: count) }, on: pool, then: then)
    }
}
