import Glibc

/// An aligned buffer for direct I/O, used by one write at a time.
///
/// It is a single huge page where possible, so that the disk gets one segment instead of 512.
public final class DirectBuffer: Sendable {
    /// How a range is divided into writes; simulations use smaller sizes.
    package struct Geometry: Sendable {
        /// The unit to which the offset and the length of a direct write are aligned.
        package var pageBytes = Int(getpagesize())
        /// The length of the largest write: a multiple of `pageBytes` that fits the buffer.
        package var pieceBytes = DirectBuffer.capacity

        package init() {}

        /// The length of each write of a ``BulkWriter``, which fills one half while it writes the other.
        var halfBytes: Int { max(1, pieceBytes / pageBytes / 2) * pageBytes }
    }

    static let capacity = 2 << 20
    let geometry: Geometry
    /// The address of a mapping of twice the capacity, of which only an aligned half is used.
    private let mapping: UInt

    /// Allocates the buffer, or returns `nil` if memory is exhausted.
    public convenience init?() { self.init(Geometry()) }

    package init?(_ geometry: Geometry) {
        precondition(geometry.pieceBytes <= DirectBuffer.capacity, "a piece exceeds the buffer")
        self.geometry = geometry
        let mapped = unsafe mmap(
            nil, 2 * DirectBuffer.capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1,
            0)
        guard unsafe mapped != MAP_FAILED else { return nil }
        mapping = UInt(bitPattern: mapped)
        _ = unsafe madvise(bytes.baseAddress, DirectBuffer.capacity, MADV_HUGEPAGE)
    }

    deinit {
        unsafe munmap(UnsafeMutableRawPointer(bitPattern: mapping), 2 * DirectBuffer.capacity)
    }

    var bytes: UnsafeMutableRawBufferPointer {
        unsafe UnsafeMutableRawBufferPointer(
            start: UnsafeMutableRawPointer(bitPattern: mapping)?
                .alignedUp(toMultipleOf: DirectBuffer.capacity),
            count: DirectBuffer.capacity)
    }

    /// Copies a range of the concatenated `parts` to the start of the buffer.
    func gather(_ range: Range<Int>, of parts: [UnsafeRawBufferPointer]) {
        var start = 0
        for index in unsafe parts.indices {
            let part = unsafe parts[index]
            let shared = range.clamped(to: start..<start + part.count)
            if !shared.isEmpty {
                let source = unsafe part[shared.lowerBound - start..<shared.upperBound - start]
                let target = unsafe bytes[(shared.lowerBound - range.lowerBound)...]
                unsafe UnsafeMutableRawBufferPointer(rebasing: target)
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: source))
            }
            start += part.count
        }
    }
}
