internal import Bytes
internal import Needles
internal import Platform
internal import Sockets
import Synchronization

/// The bytes of a file as they are sent, wherever they are.
enum ReadContent: Sendable {
    /// In memory.
    case bytes(ByteBuffer)
    /// In the data file.
    case file(FileBody)
    /// Stored as gzip, sent unpacked, too large to unpack at once.
    case inflated(StoredNeedle.Body, length: UInt64)
    /// In chunks that are files themselves.
    case chunks(ChunkManifest)

    /// Bytes in the file.
    var length: UInt64 {
        switch self {
        case .bytes(let buffer): UInt64(buffer.readableBytes)
        case .file(let file): file.length
        case .inflated(_, let length): length
        case .chunks(let manifest): manifest.length
        }
    }

    /// The content of a body that is sent as it is stored.
    init(_ body: StoredNeedle.Body) {
        switch body {
        case .bytes(let buffer): self = .bytes(buffer)
        case .file(let file): self = .file(file)
        }
    }

    /// Bytes that a streamed body asks for at a time.
    ///
    /// Measured over loopback with 64 MB files, GB a second: 64 KiB 2.0, 128 KiB 1.4 to 2.7, 160 KiB
    /// 2.8, 256 KiB 1.8, 2 MiB 2.2; `sendfile` 1.5.
    static let pieceBytes = 160 << 10
}

/// Hands out parts of a file.
///
/// Confined to its event loop; one read at a time.
protocol ContentReader: AnyObject {
    /// Reads between 1 and `count` bytes from `offset`; the caller stays inside of the content.
    ///
    /// `then` is called once, on the loop, perhaps before this returns.
    func read(
        at offset: UInt64, count: Int, then: @escaping (Result<ByteBuffer, any Error>) -> Void)
}

extension ReadContent {
    /// A reader of this content.
    func makeReader(_ context: ReadContext, pool: WorkerPool, on loop: Loop) -> any ContentReader {
        switch self {
        case .bytes(let buffer): StoredReader(.bytes(buffer), pool: pool, on: loop)
        case .file(let file): StoredReader(.file(file), pool: pool, on: loop)
        case .inflated(let body, _): InflateReader(body, pool: pool, on: loop)
        case .chunks(let manifest):
            ChunkManifestReader(manifest, fetcher: context.chunks, on: loop)
        }
    }
}

/// The content ended before its announced length.
struct ContentEndedEarly: Error, CustomStringConvertible {
    /// Where it ended.
    let offset: UInt64
    /// What happened.
    var description: String { "content is truncated at byte \(offset)" }
}

/// Reads stored bytes as they are.
///
/// What memory holds is read on the event loop, the rest on a thread that may wait for the disk.
final class StoredReader: ContentReader {
    private let body: StoredNeedle.Body
    private let pool: WorkerPool
    private let loop: Loop
    /// The piece before, used again once it has been sent.
    private var piece = ByteBuffer()

    /// A reader of a body; reads from the file are made on `pool`.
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
    /// Part of the body, cut at its end; an error behind it.
    ///
    /// Blocks when the body is in the file.
    fileprivate func part(at offset: UInt64, count: Int) throws -> ByteBuffer {
        let bytes = try read(at: offset, count: count)
        guard bytes.readableBytes > 0 else { throw ContentEndedEarly(offset: offset) }
        return bytes
    }
}

/// Reads gzip data unpacked.
///
/// Going forward is cheap, going back starts again at the front.
final class InflateReader: ContentReader {
    private let state: Inflating
    private let pool: WorkerPool
    private let loop: Loop

    /// A reader of a gzip body.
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

    /// What the threads of the pool work on, one after the other.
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

/// Reads what waits in a spool.
final class SpoolReader: ContentReader {
    private let spool: Spool
    private let pool: WorkerPool
    private let loop: Loop

    /// A reader of a spool; reads are made on `pool`.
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
