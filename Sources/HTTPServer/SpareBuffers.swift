internal import Bytes

/// Buffers of one loop that are used again once everybody else has let go of them.
///
/// Requests that are answered at once share one. Those that wait together take them in turn.
struct SpareBuffers {
    /// Memory larger than this is kept in the last buffer only.
    static let smallBytes = 8 << 10
    /// Memory larger than this is not kept at all.
    private static let keptBytes = 256 << 10

    private var last = ByteBuffer()
    private var earlier = [ByteBuffer](repeating: ByteBuffer(), count: 64)
    private var oldest = 0

    /// An empty buffer that nobody else has.
    mutating func take(capacity: Int) -> ByteBuffer {
        var buffer = ByteBuffer()
        swap(&buffer, &last)
        if !buffer.isUnique(), buffer.storageCapacity <= SpareBuffers.smallBytes {
            swap(&buffer, &earlier[oldest])
            oldest = (oldest + 1) % earlier.count
        }
        buffer.clear(minimumCapacity: capacity)
        return buffer
    }

    /// Keeps a buffer, which may still be in use.
    mutating func keep(_ buffer: consuming ByteBuffer) {
        if buffer.capacity <= SpareBuffers.keptBytes { last = buffer }
    }

    /// Bytes in a buffer that is kept.
    mutating func copy(_ bytes: RawSpan) -> ByteBuffer {
        var buffer = take(capacity: max(bytes.byteCount, 512))
        buffer.writeBytes(bytes)
        keep(buffer)
        return buffer
    }
}
