import Bytes
import CGzip
import Digests
import Needles
import Locks

/// One-shot gzip compression of small bodies.
enum Gzip {
    /// The threshold for storing a body compressed: it must shrink to less than 9 tenths of its
    /// size.
    static let worthwhileTenths = 9

    /// Returns the compressed body, or `nil` if compression saves too little.
    static func compress(_ body: ByteBuffer) -> ByteBuffer? {
        let size = body.readableBytes
        guard size > 0 else { return nil }
        // Limit the output to the largest size that is still worth storing.
        let room = (size * worthwhileTenths - 1) / 10
        guard room > 0 else { return nil }
        guard let deflater = Deflater.take() else { return nil }
        defer { deflater.giveBack() }
        return deflater.deflate(body, room: room)
    }
}

/// A zlib compression stream, pooled because each one allocates about 256 KiB.
@safe private final class Deflater: Sendable {

    /// The maximum number of idle streams in the pool.
    private static let idleLimit = 8
    private static let idle = Mutex<[Deflater]>([])

    private let stream: Mutex<OpaquePointer>

    private init?() {
        guard let stream = unsafe weed_gzip_make(0) else { return nil }
        unsafe self.stream = Mutex(stream)
    }

    deinit { unsafe stream.withLock { unsafe weed_gzip_free($0) } }

    /// Returns an idle or new stream, or `nil` if allocation fails.
    static func take() -> Deflater? { idle.withLock { $0.popLast() } ?? Deflater() }

    /// Resets the stream and returns it to the pool.
    func giveBack() {
        unsafe stream.withLock { _ = unsafe weed_gzip_reset($0) }
        Deflater.idle.withLock { if $0.count < Deflater.idleLimit { $0.append(self) } }
    }

    /// Compresses `body`, or returns `nil` if the output exceeds `room` bytes.
    func deflate(_ body: ByteBuffer, room: Int) -> ByteBuffer? {
        unsafe stream.withLock { unsafe Self.deflate(body, room: room, with: $0) }
    }

    private static func deflate(_ body: ByteBuffer, room: Int, with stream: OpaquePointer)
        -> ByteBuffer?
    {
        var output = ByteBuffer()
        var status: CInt = 0
        unsafe output.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { target in
            var left = room
            unsafe body.withUnsafeReadableBytes { input in
                var available = input.count
                status = unsafe weed_gzip_step(
                    stream, input.baseAddress, &available, target.baseAddress, &left)
            }
            return room - left
        }
        return status == CInt(WEED_GZIP_END) ? output : nil
    }
}

/// Incrementally computes the uncompressed size and MD5 of an upload.
///
/// For invalid gzip data, the raw bytes are measured instead. Used by one thread at a time.
struct UploadDigest: ~Copyable {
    /// The number of decompressed bytes after which decompression is abandoned, to bound CPU time.
    static let inflatedLimit: UInt64 = 1 << 30
    private static let windowBytes = 64 << 10

    private var plain: MD5?
    private var inflated: MD5?
    private var inflater: Inflater?
    private var plainSize: UInt64 = 0

    init(isGzip: Bool, needsMD5: Bool) {
        plain = needsMD5 ? MD5() : nil
        inflated = needsMD5 && isGzip ? MD5() : nil
        inflater = isGzip ? try? Inflater(nil) : nil
    }

    mutating func update(_ piece: ByteBuffer) {
        plainSize += UInt64(piece.readableBytes)
        plain?.update(piece.readableBytesSpan)
        guard let inflater else { return }
        inflater.feed(piece)
        while true {
            guard inflater.position <= UploadDigest.inflatedLimit,
                let part = try? inflater.next(limit: UploadDigest.windowBytes)
            else { return self.inflater = nil }
            guard part.readableBytes > 0 else { break }
            inflated?.update(part.readableBytesSpan)
        }
        // Trailing garbage makes the body invalid as gzip.
        if inflater.isStuck { self.inflater = nil }
    }

    /// Returns the uncompressed size, and the base64 MD5 if it was requested.
    consuming func finish() -> (size: UInt64, md5: String?) {
        let isInflated = inflater?.isComplete ?? false
        let digest = isInflated ? inflated.take()?.finish() : plain.take()?.finish()
        let size = isInflated ? inflater?.position ?? plainSize : plainSize
        return (size, digest.map { Base64.encode($0) })
    }
}
