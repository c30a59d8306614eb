import Glibc

/// The readable bytes of a buffer as a collection; its indices are those of the buffer.
public struct ByteBufferView: Sendable {
    @usableFromInline let buffer: ByteBuffer
    /// The index of the first byte.
    public let startIndex: Int
    /// The index one past the last byte.
    public let endIndex: Int

    @inlinable
    init(_ buffer: ByteBuffer, _ startIndex: Int, _ endIndex: Int) {
        self.buffer = buffer
        self.startIndex = startIndex
        self.endIndex = endIndex
    }

    /// Compares the contents of two views, ignoring their indices.
    func hasSameBytes(as other: ByteBufferView) -> Bool {
        unsafe withUnsafeBytes { bytes in
            unsafe other.withUnsafeBytes { others in
                guard bytes.count == others.count else { return false }
                guard let first = bytes.baseAddress, let second = others.baseAddress else {
                    return true
                }
                return unsafe first == second || memcmp(first, second, bytes.count) == 0
            }
        }
    }

    /// Whether every byte is 0.
    ///
    /// This is far faster than `allSatisfy`, which matters when crash recovery scans megabytes of
    /// zeros.
    package var isAllZero: Bool {
        unsafe withUnsafeBytes { bytes in
            guard let first = bytes.baseAddress, bytes.count > 0 else { return true }
            return unsafe bytes[0] == 0 && memcmp(first, first + 1, bytes.count - 1) == 0
        }
    }

    /// Calls `body` with a pointer to the bytes.
    @inlinable
    public func withUnsafeBytes<R, E: Error>(
        _ body: (UnsafeRawBufferPointer) throws(E) -> R
    ) throws(E) -> R {
        try unsafe body(buffer.memory(startIndex, count))
    }

    /// Returns whether the bytes begin with `prefix`, faster than `starts(with:)`.
    package func hasPrefix(_ prefix: ByteBufferView) -> Bool {
        count >= prefix.count
            && self[startIndex..<startIndex + prefix.count].hasSameBytes(as: prefix)
    }

    /// Returns the first index of `byte`, faster than the generic `Collection` method.
    public func firstIndex(of byte: UInt8) -> Int? {
        unsafe withUnsafeBytes { bytes in
            guard let first = bytes.baseAddress, bytes.count > 0,
                let found = unsafe memchr(first, CInt(byte), bytes.count)
            else { return nil }
            return unsafe startIndex + (UnsafeRawPointer(found) - first)
        }
    }
}

extension ByteBufferView: RandomAccessCollection {
    /// The number of bytes.
    @inlinable public var count: Int { endIndex &- startIndex }

    /// The byte at an index.
    @inlinable
    public subscript(position: Int) -> UInt8 {
        precondition(position >= startIndex && position < endIndex, "no byte at this index")
        return unsafe buffer.base.load(fromByteOffset: position, as: UInt8.self)
    }

    /// The bytes of a range, with the same indices.
    @inlinable
    public subscript(range: Range<Int>) -> ByteBufferView {
        precondition(
            range.lowerBound >= startIndex && range.upperBound <= endIndex,
            "no bytes at these indices")
        return ByteBufferView(buffer, range.lowerBound, range.upperBound)
    }

    /// Calls `body` with a typed pointer to the bytes; never returns `nil`, because they are always
    /// contiguous.
    @inlinable
    public func withContiguousStorageIfAvailable<R>(
        _ body: (UnsafeBufferPointer<UInt8>) throws -> R
    ) rethrows -> R? {
        try unsafe buffer.memory(startIndex, count).withMemoryRebound(to: UInt8.self) {
            try unsafe body($0)
        }
    }

    /// Copies the bytes in bulk for `Array.init`, which would otherwise copy them one by one.
    @inlinable
    public func _copyContents(
        initializing target: UnsafeMutableBufferPointer<UInt8>
    ) -> (IndexingIterator<ByteBufferView>, Int) {
        precondition(target.count >= count, "the array is too small for the bytes")
        unsafe UnsafeMutableRawBufferPointer(target).copyMemory(
            from: buffer.memory(startIndex, count))
        return (IndexingIterator(_elements: self[endIndex..<endIndex]), count)
    }
}

extension ByteBufferView: Hashable {
    /// Compares the contents of two views, ignoring their indices.
    public static func == (left: ByteBufferView, right: ByteBufferView) -> Bool {
        left.hasSameBytes(as: right)
    }

    /// Hashes the bytes.
    public func hash(into hasher: inout Hasher) {
        unsafe withUnsafeBytes { unsafe hasher.combine(bytes: $0) }
    }
}

extension ByteBuffer {
    /// All readable bytes.
    @inlinable
    public var readableBytesView: ByteBufferView {
        ByteBufferView(self, readerIndex, writerIndex)
    }
}
