extension ByteBuffer {
    /// A buffer that holds `bytes`.
    @inlinable
    public init(bytes: some Sequence<UInt8>) {
        self.init()
        writeBytes(bytes)
    }

    /// A buffer that holds the UTF-8 of `string`.
    @inlinable
    public init(string: some StringProtocol) {
        self.init()
        writeString(string)
    }

    /// A buffer that holds the text of a literal.
    @inlinable
    public init(staticString: StaticString) {
        self.init(capacity: staticString.utf8CodeUnitCount)
        writeStaticString(staticString)
    }

    /// A buffer that holds `byte` `count` times.
    @inlinable
    public init(repeating byte: UInt8, count: Int) {
        self.init(capacity: count)
        writeRepeatingByte(byte, count: count)
    }

    // MARK: - Reading

    /// Returns a slice of `length` bytes at `index`, or `nil` if the range is not readable.
    ///
    /// The slice shares and retains this buffer's storage.
    @inlinable
    public func getSlice(at index: Int, length: Int) -> ByteBuffer? {
        guard holds(index, length) else { return nil }
        guard length > 0, let storage else { return ByteBuffer() }
        return ByteBuffer(storage: storage, start: Int(start) &+ index, length: length)
    }

    /// Reads `length` bytes as a slice, or returns `nil` if fewer are readable.
    @inlinable
    public mutating func readSlice(length: Int) -> ByteBuffer? {
        guard let slice = getSlice(at: readerIndex, length: length) else { return nil }
        reader &+= UInt32(truncatingIfNeeded: length)
        return slice
    }

    /// Returns a copy of `length` bytes at `index`, or `nil` if the range is not readable.
    @inlinable
    public func getBytes(at index: Int, length: Int) -> [UInt8]? {
        guard holds(index, length) else { return nil }
        return unsafe Array(memory(index, length))
    }

    /// Reads `length` bytes into an array, or returns `nil` if fewer are readable.
    @inlinable
    public mutating func readBytes(length: Int) -> [UInt8]? {
        guard let bytes = getBytes(at: readerIndex, length: length) else { return nil }
        reader &+= UInt32(truncatingIfNeeded: length)
        return bytes
    }

    /// Decodes `length` bytes at `index`, or returns `nil` if the range is not readable.
    ///
    /// Invalid UTF-8 is replaced with U+FFFD.
    @inlinable
    public func getString(at index: Int, length: Int) -> String? {
        guard holds(index, length) else { return nil }
        return unsafe String(decoding: memory(index, length), as: UTF8.self)
    }

    /// Reads `length` bytes as a string, or returns `nil` if fewer are readable.
    @inlinable
    public mutating func readString(length: Int) -> String? {
        guard let text = getString(at: readerIndex, length: length) else { return nil }
        reader &+= UInt32(truncatingIfNeeded: length)
        return text
    }

    // MARK: - Writing

    /// Writes `bytes` at the end.
    @inlinable
    public mutating func writeBytes(_ bytes: some Sequence<UInt8>) {
        let isWritten: Void? = bytes.withContiguousStorageIfAvailable {
            unsafe append(UnsafeRawBufferPointer($0))
        }
        guard isWritten == nil else { return }
        makeRoom(bytes.underestimatedCount)
        for byte in bytes { writeInteger(byte) }
    }

    /// Writes `bytes` at the end.
    @inlinable
    public mutating func writeBytes(_ bytes: RawSpan) {
        unsafe bytes.withUnsafeBytes { unsafe append($0) }
    }

    /// Writes `bytes` at the end.
    @inlinable
    public mutating func writeBytes(_ bytes: UnsafeRawBufferPointer) { unsafe append(bytes) }

    /// Writes the UTF-8 of `string` at the end.
    @inlinable
    public mutating func writeString(_ string: some StringProtocol) { writeBytes(string.utf8) }

    /// Writes the text of a literal at the end.
    @inlinable
    public mutating func writeStaticString(_ string: StaticString) {
        guard string.hasPointerRepresentation else { return writeScalar(string) }
        unsafe append(
            UnsafeRawBufferPointer(start: string.utf8Start, count: string.utf8CodeUnitCount))
    }

    /// Writes a literal that is stored as one Unicode scalar, which is too rare to inline.
    @usableFromInline @inline(never)
    mutating func writeScalar(_ string: StaticString) {
        string.withUTF8Buffer { unsafe append(UnsafeRawBufferPointer($0)) }
    }

    /// Moves all readable bytes of `other` to the end of this buffer.
    @inlinable
    public mutating func writeBuffer(_ other: inout ByteBuffer) {
        writeImmutableBuffer(other)
        other.reader = other.writer
    }

    /// Copies all readable bytes of `other` to the end of this buffer.
    @inlinable
    public mutating func writeImmutableBuffer(_ other: ByteBuffer) {
        unsafe other.withUnsafeReadableBytes { unsafe append($0) }
    }

    /// Writes `byte` `count` times.
    @inlinable
    public mutating func writeRepeatingByte(_ byte: UInt8, count: Int) {
        precondition(count >= 0, "a byte cannot be written \(count) times")
        guard count > 0 else { return }
        makeRoom(count)
        unsafe (base + writerIndex).initializeMemory(as: UInt8.self, repeating: byte, count: count)
        writer &+= UInt32(truncatingIfNeeded: count)
    }

    /// Copies all readable bytes of `other` to just before the readable bytes of this buffer.
    ///
    /// Returns false and changes nothing if there is too little space before `readerIndex`.
    @inlinable
    public mutating func prependBuffer(_ other: ByteBuffer) -> Bool {
        let count = other.readableBytes
        guard count <= readerIndex else { return false }
        guard count > 0 else { return true }
        makeRoom(0)
        reader &-= UInt32(truncatingIfNeeded: count)
        unsafe (base + readerIndex).copyMemory(
            from: other.base + other.readerIndex, byteCount: count)
        return true
    }

    @inlinable @inline(__always)
    mutating func append(_ bytes: UnsafeRawBufferPointer) {
        guard let first = bytes.baseAddress, bytes.count > 0 else { return }
        makeRoom(bytes.count)
        unsafe (base + writerIndex).copyMemory(from: first, byteCount: bytes.count)
        writer &+= UInt32(truncatingIfNeeded: bytes.count)
    }
}

extension String {
    /// Decodes the readable bytes of `buffer`, replacing invalid UTF-8 with U+FFFD.
    @inlinable
    public init(buffer: ByteBuffer) {
        self = unsafe buffer.withUnsafeReadableBytes { unsafe String(decoding: $0, as: UTF8.self) }
    }
}

extension ByteBuffer: Hashable {
    /// Whether the readable bytes of both are the same.
    public static func == (left: ByteBuffer, right: ByteBuffer) -> Bool {
        left.readableBytesView.hasSameBytes(as: right.readableBytesView)
    }

    /// Hashes the readable bytes.
    public func hash(into hasher: inout Hasher) {
        unsafe withUnsafeReadableBytes { unsafe hasher.combine(bytes: $0) }
    }
}
