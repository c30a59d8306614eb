import Glibc

/// The heap storage shared by a `ByteBuffer` and its copies and slices.
///
/// A buffer mutates the storage only while it is uniquely referenced. This makes `@unchecked
/// Sendable` safe, and allows disabling the costly run-time exclusivity checks.
@usableFromInline
@safe final class Storage: @unchecked Sendable {
    /// The first byte, aligned to a cache line.
    @exclusivity(unchecked) @usableFromInline var bytes: UnsafeMutableRawPointer
    /// The number of usable bytes at `bytes`.
    @exclusivity(unchecked) @usableFromInline var capacity: Int
    /// The pointer returned by `malloc`, up to `alignment` bytes before `bytes`.
    private var block: UnsafeMutableRawPointer

    private static let alignment = 64

    @usableFromInline @inline(never)
    init(capacity: Int) {
        unsafe block = Storage.taken(malloc(capacity + Storage.alignment), capacity)
        unsafe bytes = block.alignedUp(toMultipleOf: Storage.alignment)
        unsafe self.capacity = capacity
    }

    deinit { unsafe free(block) }

    /// Grows the storage, in place if possible, and preserves the first `used` bytes.
    @usableFromInline @inline(never)
    func grow(to capacity: Int, keeping used: Int) {
        let offset = unsafe bytes - block
        unsafe block = Storage.taken(realloc(block, capacity + Storage.alignment), capacity)
        unsafe bytes = block.alignedUp(toMultipleOf: Storage.alignment)
        if unsafe bytes - block != offset {
            unsafe bytes.copyMemory(from: block + offset, byteCount: used)
        }
        unsafe self.capacity = capacity
    }

    private static func taken(
        _ block: UnsafeMutableRawPointer?, _ capacity: Int
    ) -> UnsafeMutableRawPointer {
        guard let block = unsafe block else {
            fatalError("the system has no memory left for a buffer of \(capacity) bytes")
        }
        return unsafe block
    }
}
