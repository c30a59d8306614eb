import Bytes
import Locks
import Model

/// The fields of a chunk manifest as it is stored; any may be missing.
struct ManifestJSON {
    /// One element of `chunks`.
    struct Chunk {
        var fid = ""
        var offset: Int64 = 0
        var size: Int64 = 0
    }

    private(set) var name = ""
    private(set) var mime = ""
    /// The declared size, or 0 if it is not an integer.
    private(set) var size: Int64 = 0

    /// The maximum size of a manifest that is loaded without taking the `turn` lock.
    private static let smallBytes = 4 << 20
    /// Makes large manifests load one at a time, as even a tiny gzip upload can expand to 64 MiB.
    private static let turn = Mutex(())

    /// Reads a manifest and passes each chunk to `visit`, which may stop the reading by throwing.
    ///
    /// - Throws: ``JSONScanner/Invalid`` if the bytes are not a manifest.
    init(_ json: ByteBuffer, visit: (Chunk) throws -> Void) throws {
        var scanner = JSONScanner(json)
        try scanner.object { field, scanner in
            switch field {
            case "name": name = try scanner.string()
            case "mime": mime = try scanner.string()
            case "size":
                var ahead = scanner
                size = (try? ahead.integer()) ?? 0
                try scanner.skip()
            case "chunks": try scanner.array { try visit(ManifestJSON.chunk(&$0)) }
            default: try scanner.skip()
            }
        }
        try scanner.end()
    }

    private static func chunk(_ scanner: inout JSONScanner) throws -> Chunk {
        var chunk = Chunk()
        try scanner.object { field, scanner in
            switch field {
            case "fid": chunk.fid = try scanner.string()
            case "offset": chunk.offset = try scanner.integer()
            case "size": chunk.size = try scanner.integer()
            default: try scanner.skip()
            }
        }
        return chunk
    }

    /// Calls `body` with the decompressed bytes of a stored manifest.
    ///
    /// Blocks.
    static func withBytes<Result: Sendable>(
        of needle: StoredNeedle, _ body: (ByteBuffer) throws -> Result
    ) throws -> Result {
        func load(limit: Int) throws -> ByteBuffer? {
            guard needle.body.length <= UInt64(limit) else { return nil }
            var json = try needle.body.read(at: 0, count: limit)
            if needle.isCompressed, Inflater.isGzip(json.readableBytesUInt8Span) {
                json = try Inflater(.bytes(json)).next(limit: limit + 1)
            }
            return json.readableBytes <= limit ? json : nil
        }
        if let json = try load(limit: smallBytes) { return try body(json) }
        return try turn.withLock { _ in
            guard let json = try load(limit: ChunkManifest.maxBytes) else {
                let stored = Int(clamping: needle.body.length)
                throw ChunkManifestError.tooLarge(bytes: max(stored, ChunkManifest.maxBytes + 1))
            }
            return try body(json)
        }
    }
}
