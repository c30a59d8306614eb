/// The order of an integer's bytes.
public enum Endianness: Sendable {
    /// The most significant byte first (network byte order).
    case big
    /// The least significant byte first.
    case little

    /// Converts `value` between host byte order and this byte order.
    @inlinable
    func arranged<T: FixedWidthInteger>(_ value: T) -> T {
        self == .big ? value.bigEndian : value.littleEndian
    }
}

extension ByteBuffer {
    /// A buffer that holds `integer`.
    @inlinable
    public init<T: FixedWidthInteger>(integer: T, endianness: Endianness = .big) {
        self.init(capacity: MemoryLayout<T>.size)
        writeInteger(integer, endianness: endianness)
    }

    /// Returns the integer at `index`, or `nil` if its bytes are not all readable.
    @inlinable
    public func getInteger<T: FixedWidthInteger>(
        at index: Int, endianness: Endianness = .big, as type: T.Type = T.self
    ) -> T? {
        guard holds(index, MemoryLayout<T>.size) else { return nil }
        return unsafe endianness.arranged((base + index).loadUnaligned(as: T.self))
    }

    /// Reads an integer, or returns `nil` if too few bytes remain.
    @inlinable
    public mutating func readInteger<T: FixedWidthInteger>(
        endianness: Endianness = .big, as type: T.Type = T.self
    ) -> T? {
        guard readableBytes >= MemoryLayout<T>.size else { return nil }
        return take(endianness)
    }

    /// Reads consecutive integers, or returns `nil` and consumes nothing if too few bytes remain.
    @inlinable
    public mutating func readMultipleIntegers<each T: FixedWidthInteger>(
        endianness: Endianness = .big, as types: (repeat each T).Type = (repeat each T).self
    ) -> (repeat each T)? {
        var size = 0
        for count in repeat MemoryLayout<each T>.size { size &+= count }
        guard readableBytes >= size else { return nil }
        return (repeat take(endianness, as: (each T).self))
    }

    /// Writes `integer` at the end.
    @inlinable
    public mutating func writeInteger<T: FixedWidthInteger>(
        _ integer: T, endianness: Endianness = .big, as type: T.Type = T.self
    ) {
        makeRoom(MemoryLayout<T>.size)
        put(integer, endianness)
    }

    /// Writes integers one after the other.
    @inlinable
    public mutating func writeMultipleIntegers<each T: FixedWidthInteger>(
        _ integers: repeat each T, endianness: Endianness = .big
    ) {
        var size = 0
        for count in repeat MemoryLayout<each T>.size { size &+= count }
        makeRoom(size)
        repeat put(each integers, endianness)
    }

    /// Overwrites the bytes at `index`, which need not be readable but must be within `capacity`.
    @inlinable
    public mutating func setInteger<T: FixedWidthInteger>(
        _ integer: T, at index: Int, endianness: Endianness = .big
    ) {
        let size = MemoryLayout<T>.size
        precondition(index >= 0 && index <= capacity - size, "sets bytes outside of the buffer")
        makeRoom(0)
        unsafe (base + index).storeBytes(of: endianness.arranged(integer), as: T.self)
    }

    /// Reads an integer without a bounds check.
    @inlinable @inline(__always)
    mutating func take<T: FixedWidthInteger>(
        _ endianness: Endianness, as type: T.Type = T.self
    ) -> T {
        let value = unsafe (base + readerIndex).loadUnaligned(as: T.self)
        reader &+= UInt32(truncatingIfNeeded: MemoryLayout<T>.size)
        return endianness.arranged(value)
    }

    /// Writes an integer without a bounds check, so the caller must have called `makeRoom`.
    @inlinable @inline(__always)
    mutating func put<T: FixedWidthInteger>(_ integer: T, _ endianness: Endianness) {
        unsafe (base + writerIndex).storeBytes(of: endianness.arranged(integer), as: T.self)
        writer &+= UInt32(truncatingIfNeeded: MemoryLayout<T>.size)
    }
}
