internal import Bytes
internal import Platform

/// A read buffer over a window of a file, refilled when a read falls outside the window.
struct PositionedBuffer {
    /// The default window size in bytes.
    static let window = 1 << 20

    private(set) var buffer = ByteBuffer()
    private var start: UInt64 = 0

    /// Returns a range of the file if the window has all of it.
    func bytes(at offset: UInt64, count: Int) -> ByteBuffer? {
        guard offset >= start, offset - start <= UInt64(buffer.readableBytes) else { return nil }
        return buffer.getSlice(at: buffer.readerIndex + Int(offset - start), length: count)
    }

    /// Returns the checksum of loaded bytes; `index` comes from ``load(_:_:_:end:)``.
    func checksum(at index: Int, count: Int, continuing before: UInt32 = 0) -> UInt32 {
        let first = index - buffer.readerIndex
        return CRC32C.checksum(
            buffer.readableBytesSpan.extracting(first..<first + count), continuing: before)
    }

    /// Makes `count` bytes at `offset` available.
    /// - Returns: Their index in ``buffer``, or `nil` if they extend past `end` or the end of the
    ///   file.
    mutating func load(
        _ file: any DiskFile, _ offset: UInt64, _ count: Int, end: UInt64
    ) throws(NeedleError) -> Int? {
        guard offset <= end, UInt64(count) <= end - offset else { return nil }
        if offset >= start, offset + UInt64(count) <= start + UInt64(buffer.readableBytes) {
            return buffer.readerIndex + Int(offset - start)
        }
        let wanted = Int(min(UInt64(max(PositionedBuffer.window, count)), end - offset))
        buffer.clear()
        try readAppending(&buffer, file, at: offset, count: wanted)
        start = offset
        return buffer.readableBytes >= count ? buffer.readerIndex : nil
    }
}
