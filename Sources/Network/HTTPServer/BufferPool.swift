import Bytes

/// A pool for one event loop that reuses a buffer once all other references to it are gone.
///
/// Requests that complete synchronously all reuse the most recently returned buffer (`last`). If
/// that buffer is still referenced, the pool takes the next one from a ring of older buffers
/// (`earlier`).
struct BufferPool {
    /// The maximum capacity of a buffer in `earlier`.
    static let smallBytes = 8 << 10
    /// The maximum capacity of any pooled buffer.
    private static let keptBytes = 256 << 10

    private var last = ByteBuffer()
    private var earlier = [ByteBuffer](repeating: ByteBuffer(), count: 64)
    private var oldest = 0

    /// Returns an empty, uniquely referenced buffer.
    mutating func take(capacity: Int) -> ByteBuffer {
        var buffer = ByteBuffer()
        swap(&buffer, &last)
        if !buffer.isUnique(), buffer.storageCapacity <= BufferPool.smallBytes {
            swap(&buffer, &earlier[oldest])
            oldest = (oldest + 1) % earlier.count
        }
        buffer.clear(minimumCapacity: capacity)
        return buffer
    }

    /// Puts a buffer back into the pool; the buffer may still be referenced elsewhere.
    mutating func keep(_ buffer: consuming ByteBuffer) {
        if buffer.capacity <= BufferPool.keptBytes { last = buffer }
    }

    /// Copies `bytes` into a pooled buffer.
    mutating func copy(_ bytes: RawSpan) -> ByteBuffer {
        var buffer = take(capacity: max(bytes.byteCount, 512))
        buffer.writeBytes(bytes)
        keep(buffer)
        return buffer
    }
}
