package import Bytes
import CGzip

/// An error while decompressing gzip data.
package enum InflateError: Error, Equatable, CustomStringConvertible {
    /// The data is corrupt; includes zlib's error code and the offset in the compressed data.
    case broken(code: CInt, at: UInt64)
    /// The data ends in the middle of a gzip stream.
    case truncated(at: UInt64)
    /// The decompressed size exceeds the limit for one request.
    case tooLarge(limit: UInt64)
    /// zlib could not allocate its state.
    case noMemory

    /// The ``reason``, followed by advice for the HTTP client.
    package var description: String {
        self == .noMemory ? reason : "\(reason); fetch it with Accept-Encoding: gzip"
    }

    /// What is wrong with the data.
    package var reason: String {
        switch self {
        case .broken(let code, let offset): "gzip data is corrupt at byte \(offset) (zlib \(code))"
        case .truncated(let offset): "gzip data is truncated at byte \(offset)"
        case .tooLarge(let limit): "gzip data decompresses to more than \(limit) bytes"
        case .noMemory: "out of memory while decompressing gzip data; try again"
        }
    }
}

extension StoredNeedle.Body {
    package var length: UInt64 {
        switch self {
        case .bytes(let buffer): UInt64(buffer.readableBytes)
        case .file(let file): file.length
        }
    }

    /// Reads up to `count` bytes at `offset`.
    ///
    /// Blocks on the disk unless the body is in memory.
    package func read(at offset: UInt64, count: Int) throws(NeedleError) -> ByteBuffer {
        guard offset < length else { return ByteBuffer() }
        let count = Int(min(UInt64(count), length - offset))
        switch self {
        case .bytes(let buffer):
            return buffer.getSlice(at: buffer.readerIndex + Int(offset), length: count)
                ?? ByteBuffer()
        case .file(let file): return try file.read(at: offset, count: count)
        }
    }
}

/// A streaming gzip decompressor that uses constant memory.
///
/// The input may consist of several concatenated gzip streams, which RFC 1952 calls members. An
/// instance is used by one thread at a time.
@safe package final class Inflater {
    /// The number of compressed bytes read at a time.
    package static let inputBytes = 64 << 10

    /// The compressed data, or `nil` if the caller supplies it with `feed`.
    private let source: StoredNeedle.Body?
    private let stream: OpaquePointer
    private var input = ByteBuffer()
    /// The number of compressed bytes loaded so far.
    private var taken: UInt64 = 0
    private var isBetweenMembers = false
    private var isAtEnd = false
    /// The number of bytes decompressed so far.
    package private(set) var position: UInt64 = 0

    /// Starts to decompress `source` or, if it is `nil`, the data passed to `feed`.
    package init(_ source: StoredNeedle.Body?) throws(InflateError) {
        self.source = source
        guard let stream = unsafe weed_gzip_make(1) else { throw .noMemory }
        unsafe self.stream = stream
    }

    deinit { unsafe weed_gzip_free(stream) }

    /// Returns whether `bytes` start with the gzip magic number.
    package static func isGzip(_ bytes: Span<UInt8>) -> Bool {
        bytes.count >= 2 && bytes[0] == 0x1f && bytes[1] == 0x8b
    }

    /// Supplies more input, once the previous piece has been consumed.
    package func feed(_ piece: ByteBuffer) {
        input = piece
        taken += UInt64(piece.readableBytes)
    }

    /// Whether the data so far ends exactly where a gzip member ends.
    package var isComplete: Bool { isBetweenMembers && input.readableBytes == 0 }

    /// Whether input remains unconsumed, as happens if a member is followed by non-gzip data.
    package var isStuck: Bool { input.readableBytes > 0 }

    /// Returns up to `limit` decompressed bytes.
    ///
    /// Returns fewer only at the end of the data, or of the input fed so far. May block.
    package func next(limit: Int) throws -> ByteBuffer {
        var output = ByteBuffer(capacity: min(limit, 64 << 10))
        while output.readableBytes < limit, !isAtEnd {
            if input.readableBytes == 0 { try refill() }
            guard input.readableBytes > 0 else {
                if isBetweenMembers || source == nil { break }
                throw InflateError.truncated(at: taken)
            }
            if isBetweenMembers, try !startMember() { break }
            try step(into: &output, limit: limit)
        }
        if output.readableBytes < limit, source != nil { isAtEnd = true }
        position += UInt64(output.readableBytes)
        return output
    }

    private func refill() throws(NeedleError) {
        guard let source else { return }
        input = try source.read(at: taken, count: Inflater.inputBytes)
        taken += UInt64(input.readableBytes)
    }

    /// Starts the next member of concatenated gzip data.
    ///
    /// Returns `false` if the remaining input is not gzip data; that input is ignored.
    private func startMember() throws(InflateError) -> Bool {
        guard input.getInteger(at: input.readerIndex, as: UInt8.self) == 0x1f else { return false }
        let code = unsafe weed_gzip_reset(stream)
        guard code == CInt(WEED_GZIP_OK) else { throw .broken(code: code, at: offset) }
        isBetweenMembers = false
        return true
    }

    /// The current offset in the compressed data.
    private var offset: UInt64 { taken - UInt64(input.readableBytes) }

    private func step(into output: inout ByteBuffer, limit: Int) throws(InflateError) {
        let room = min(limit - output.readableBytes, 64 << 10)
        let available = input.readableBytes
        var code: CInt = 0
        unsafe output.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { space in
            var left = min(space.count, room)
            let size = left
            _ = unsafe input.readWithUnsafeMutableReadableBytes { bytes in
                var rest = bytes.count
                code = unsafe weed_gzip_step(
                    stream, bytes.baseAddress, &rest, space.baseAddress, &left)
                return bytes.count - rest
            }
            return size - left
        }
        switch code {
        case CInt(WEED_GZIP_OK): return
        case CInt(WEED_GZIP_END): isBetweenMembers = true
        // Running out of input is not an error: the next iteration supplies more.
        case CInt(WEED_GZIP_STALLED) where input.readableBytes == 0 && available > 0: return
        default: throw .broken(code: code, at: offset)
        }
    }
}

extension StoredNeedle {
    /// Returns whether the needle is flagged as compressed and starts with the gzip magic number.
    ///
    /// The flag alone is not enough, because some clients set it on uncompressed data. Blocks on
    /// the disk unless the body is in memory.
    package func holdsGzip() throws(NeedleError) -> Bool {
        guard isCompressed else { return false }
        let front = try body.read(at: 0, count: 2)
        return Inflater.isGzip(front.readableBytesUInt8Span)
    }
}

extension Inflater {
    /// The result of decompressing a whole body.
    package enum Whole {
        case bytes(ByteBuffer)
        /// The decompressed length of a body that is too large to keep in memory.
        case length(UInt64)
    }

    /// The maximum decompressed size per request, which bounds the time spent on a gzip bomb.
    package static let maxBytes: UInt64 = 8 << 30

    /// Decompresses the whole body, and returns its bytes if they fit `limit`, or else its length.
    ///
    /// This validates the data and finds its length before a response begins. Blocks.
    package static func measure(_ source: StoredNeedle.Body, keep limit: Int) throws -> Whole {
        let inflater = try Inflater(source)
        let front = try inflater.next(limit: limit + 1)
        if front.readableBytes <= limit { return .bytes(front) }
        while try inflater.next(limit: 256 << 10).readableBytes > 0 {
            guard inflater.position <= maxBytes else {
                throw InflateError.tooLarge(limit: maxBytes)
            }
        }
        return .length(inflater.position)
    }
}
