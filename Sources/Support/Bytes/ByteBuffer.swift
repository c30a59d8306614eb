/// A contiguous byte buffer that is read from the front and written at the end.
///
///     0 <= readerIndex <= writerIndex <= capacity
///
/// The bytes between the two indices are readable, and reads outside them return `nil`. Copies and
/// slices share storage with copy-on-write. A slice starts at index 0. A buffer holds less than 4
/// GiB.
///
/// The methods are inlinable, because a call per message field would cost more than the access.
public struct ByteBuffer: Sendable {
    @usableFromInline var storage: Storage?
    /// The offset of index 0 in `storage`.
    @usableFromInline var start: UInt32
    /// How many bytes of `storage`, from `start` on, this buffer may write to.
    @usableFromInline var room: UInt32
    @usableFromInline var reader: UInt32
    @usableFromInline var writer: UInt32

    /// Creates an empty buffer without allocating.
    @inlinable
    public init() {
        storage = nil
        start = 0
        room = 0
        reader = 0
        writer = 0
    }

    /// Creates an empty buffer with space for `capacity` bytes, aligned to 64 bytes.
    @inlinable
    public init(capacity: Int) {
        self.init()
        if capacity > 0 { renew(capacity: capacity) }
    }

    @inlinable
    init(storage: Storage, start: Int, length: Int) {
        self.storage = storage
        self.start = UInt32(truncatingIfNeeded: start)
        room = UInt32(truncatingIfNeeded: length)
        reader = 0
        writer = room
    }

    /// Where the readable bytes begin.
    @inlinable public var readerIndex: Int { Int(reader) }

    /// Where the readable bytes end, and the next write begins.
    @inlinable public var writerIndex: Int { Int(writer) }

    /// How many bytes there are to read.
    @inlinable public var readableBytes: Int { Int(writer) &- Int(reader) }

    /// The number of bytes that can be written without growing the buffer.
    @inlinable public var writableBytes: Int { Int(room) &- Int(writer) }

    /// The maximum `writerIndex` before the buffer must grow.
    @inlinable public var capacity: Int { Int(room) }

    /// The size of the underlying storage, which may be shared with other buffers.
    @inlinable public var storageCapacity: Int { unsafe storage?.capacity ?? 0 }

    /// Whether the buffer has memory, and no other buffer shares it.
    @inlinable
    public mutating func isUnique() -> Bool { isKnownUniquelyReferenced(&storage) }

    // MARK: - Indices

    /// Skips `count` readable bytes.
    @inlinable
    public mutating func moveReaderIndex(forwardBy count: Int) {
        precondition(count >= 0 && count <= readableBytes, "skips more than there is to read")
        reader &+= UInt32(truncatingIfNeeded: count)
    }

    /// Moves the reader index forwards or backwards to `index`.
    @inlinable
    public mutating func moveReaderIndex(to index: Int) {
        precondition(index >= 0 && index <= Int(writer), "reads from behind what was written")
        reader = UInt32(truncatingIfNeeded: index)
    }

    /// Moves the writer index to `index`.
    ///
    /// Moving it forwards exposes the existing contents of the memory, which may be uninitialized.
    @inlinable
    public mutating func moveWriterIndex(to index: Int) {
        precondition(index >= Int(reader) && index <= Int(room), "ends outside of the buffer")
        writer = UInt32(truncatingIfNeeded: index)
    }

    /// Discards the bytes before the reader index, so that their space can be reused.
    @inlinable
    public mutating func discardReadBytes() {
        guard reader > 0 else { return }
        let count = readableBytes
        if count > 0 {
            if isKnownUniquelyReferenced(&storage) {
                let bytes = unsafe base
                unsafe bytes.copyMemory(from: bytes + Int(reader), byteCount: count)
            } else {
                start &+= reader
                room &-= reader
            }
        }
        reader = 0
        writer = UInt32(truncatingIfNeeded: count)
    }

    /// Empties the buffer.
    ///
    /// The storage is reused if it is unshared and large enough. Otherwise it is replaced by
    /// `minimumCapacity` bytes of new storage.
    @inlinable
    public mutating func clear(minimumCapacity: Int = 0) {
        reader = 0
        writer = 0
        start = 0
        if isKnownUniquelyReferenced(&storage), storageCapacity >= minimumCapacity {
            room = UInt32(truncatingIfNeeded: storageCapacity)
        } else {
            renew(capacity: minimumCapacity)
        }
    }

    // MARK: - Memory

    /// Makes sure that `count` bytes can be written in place.
    @inlinable
    public mutating func reserveCapacity(minimumWritableBytes count: Int) { makeRoom(count) }

    /// The address of index 0; `storage` must exist, as it does if any byte is readable or
    /// writable.
    @inlinable var base: UnsafeMutableRawPointer {
        unsafe storage.unsafelyUnwrapped.bytes + Int(start)
    }

    /// Whether all of a range is readable.
    @inlinable
    func holds(_ index: Int, _ length: Int) -> Bool {
        length >= 0 && index >= Int(reader) && index <= Int(writer) - length
    }

    /// Ensures that the storage is uniquely referenced and has `count` writable bytes.
    @inlinable @inline(__always)
    mutating func makeRoom(_ count: Int) {
        if !isKnownUniquelyReferenced(&storage) || count > writableBytes { moveOrGrow(count) }
    }

    /// The slow path of `makeRoom`.
    @usableFromInline @inline(never)
    mutating func moveOrGrow(_ count: Int) {
        let needed = writerIndex + max(count, 0)
        if isKnownUniquelyReferenced(&storage), let storage {
            if start > 0 { unsafe storage.bytes.copyMemory(from: base, byteCount: writerIndex) }
            start = 0
            if needed > storageCapacity {
                storage.grow(to: enlarged(storageCapacity, to: needed), keeping: writerIndex)
            }
            room = UInt32(storageCapacity)
        } else if needed > 0 {
            let copy = Storage(capacity: enlarged(capacity, to: needed))
            if writer > 0 { unsafe copy.bytes.copyMemory(from: base, byteCount: writerIndex) }
            storage = copy
            start = 0
            room = UInt32(storageCapacity)
        }
    }

    /// Returns a capacity of at least `needed`, growing by doubling to amortize small writes.
    private func enlarged(_ capacity: Int, to needed: Int) -> Int {
        ByteBuffer.check(needed)
        return needed <= capacity ? capacity : max(needed, min(2 * capacity, Int(UInt32.max)))
    }

    /// Replaces the storage with a new allocation, or releases it if `capacity` is 0.
    @usableFromInline @inline(never)
    mutating func renew(capacity: Int) {
        ByteBuffer.check(capacity)
        storage = capacity > 0 ? Storage(capacity: capacity) : nil
        room = UInt32(capacity)
    }

    private static func check(_ capacity: Int) {
        precondition(
            capacity >= 0 && capacity <= Int(UInt32.max), "a buffer holds less than 4 GiB")
    }
}
