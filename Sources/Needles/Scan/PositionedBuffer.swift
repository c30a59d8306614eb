import Bytes
import Platform

/// A read buffer over a window of a file, refilled when a read falls outside the window.
struct PositionedBuffer {
    /// The default window size in bytes.
    static let window = 1 << 20

    /// The length of the next read, which doubles until it is that of the window.
    private var readAhead = PositionedBuffer.window

    mutating func limitReadAhead() { readAhead = 4096 }

    private(set) var buffer = ByteBuffer()
    private var start: UInt64 = 0

    /// Returns the index in ``buffer`` of a range of the file, if the window has all of it.
    @inline(__always)
    func index(of offset: UInt64, count: Int) -> Int? {
        guard offset >= start, offset + UInt64(count) <= start + UInt64(buffer.readableBytes)
        else { return nil }
        return Int(offset - start)
    }

    /// Returns a range of the file if the window has all of it.
    func bytes(at offset: UInt64, count: Int) -> ByteBuffer? {
        index(of: offset, count: count).flatMap { buffer.getSlice(at: $0, length: count) }
    }

    /// Returns up to eight loaded bytes as a big-endian number.
    @inline(__always)
    func number(at index: Int, count: Int) -> UInt64 {
        buffer.readableBytesSpan.bigEndianNumber(in: index..<index + count)
    }

    /// Returns the checksum of loaded bytes; `index` comes from ``load(_:_:_:end:)``.
    @inline(__always)
    func checksum(at index: Int, count: Int, continuing before: UInt32 = 0) -> UInt32 {
        CRC32C.checksum(
            buffer.readableBytesSpan.extracting(index..<index + count), continuing: before)
    }

    /// Makes `count` bytes at `offset` available.
    /// - Returns: Their index in ``buffer``, or `nil` if they extend past `end` or the end of the
    ///   file.
    mutating func load(
        _ file: any DiskFile, _ offset: UInt64, _ count: Int, end: UInt64
    ) throws(NeedleError) -> Int? {
        guard offset <= end, UInt64(count) <= end - offset else { return nil }
        if let index = index(of: offset, count: count) { return index }
        let wanted = Int(min(UInt64(max(readAhead, count)), end - offset))
        readAhead = min(2 * readAhead, PositionedBuffer.window)
        buffer.clear()
        try readAppending(&buffer, file, at: offset, count: wanted)
        start = offset
        return buffer.readableBytes >= count ? 0 : nil
    }
}
