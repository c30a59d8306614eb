extension ByteBuffer {
    /// The readable bytes as a raw span.
    @inlinable
    public var readableBytesSpan: RawSpan {
        @_lifetime(borrow self) @inline(__always)
        borrowing get {
            let span = unsafe RawSpan(_unsafeBytes: memory(readerIndex, readableBytes))
            return unsafe _overrideLifetime(span, borrowing: self)
        }
    }

    /// The readable bytes as a span of `UInt8`.
    @inlinable
    public var readableBytesUInt8Span: Span<UInt8> {
        @_lifetime(borrow self) @inline(__always)
        borrowing get {
            let span = unsafe Span<UInt8>(_unsafeBytes: memory(readerIndex, readableBytes))
            return unsafe _overrideLifetime(span, borrowing: self)
        }
    }

    /// Calls `body` with a pointer to the readable bytes.
    @inlinable @inline(__always)
    public func withUnsafeReadableBytes<R, E: Error>(
        _ body: (UnsafeRawBufferPointer) throws(E) -> R
    ) throws(E) -> R {
        try unsafe body(memory(readerIndex, readableBytes))
    }

    /// Calls `body` with the readable bytes, and consumes the number of bytes that `body` returns.
    @inlinable
    public mutating func readWithUnsafeMutableReadableBytes<E: Error>(
        _ body: (UnsafeMutableRawBufferPointer) throws(E) -> Int
    ) throws(E) -> Int {
        if readableBytes > 0 { makeRoom(0) }
        let count = try unsafe body(
            UnsafeMutableRawBufferPointer(mutating: memory(readerIndex, readableBytes)))
        moveReaderIndex(forwardBy: count)
        return count
    }

    /// Calls `body` with the writable region, and advances the writer index by the count that
    /// `body` returns.
    ///
    /// The region has at least `minimumWritableBytes` bytes.
    @inlinable @inline(__always) @discardableResult
    public mutating func writeWithUnsafeMutableBytes<E: Error>(
        minimumWritableBytes: Int, _ body: (UnsafeMutableRawBufferPointer) throws(E) -> Int
    ) throws(E) -> Int {
        let count = try unsafe withUnsafeMutableWritableBytes(
            minimumWritableBytes: minimumWritableBytes, body)
        precondition(count >= 0 && count <= writableBytes, "wrote beyond the end of the buffer")
        writer &+= UInt32(truncatingIfNeeded: count)
        return count
    }

    /// Calls `body` with a writable region of at least `minimumWritableBytes` bytes.
    ///
    /// Call `moveWriterIndex` afterwards to make the written bytes readable.
    @inlinable @inline(__always)
    public mutating func withUnsafeMutableWritableBytes<R, E: Error>(
        minimumWritableBytes: Int = 0, _ body: (UnsafeMutableRawBufferPointer) throws(E) -> R
    ) throws(E) -> R {
        makeRoom(minimumWritableBytes)
        guard storage != nil else {
            return try unsafe body(UnsafeMutableRawBufferPointer(start: nil, count: 0))
        }
        return try unsafe body(
            UnsafeMutableRawBufferPointer(start: base + writerIndex, count: writableBytes))
    }

    /// Returns a pointer to a range whose bounds the caller has checked.
    @inlinable @inline(__always)
    func memory(_ index: Int, _ length: Int) -> UnsafeRawBufferPointer {
        guard storage != nil else { return unsafe UnsafeRawBufferPointer(start: nil, count: 0) }
        return unsafe UnsafeRawBufferPointer(start: base + index, count: length)
    }
}
