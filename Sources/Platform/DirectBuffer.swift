import Glibc

/// Memory that a disk can write from without the page cache; for one write at a time.
///
/// One huge page where the system has them, so that the disk gets one piece and not 512.
public final class DirectBuffer: Sendable {
    static let capacity = 2 << 20
    /// Address of twice the capacity, in which an aligned part lies; the rest is never touched.
    private let mapping: UInt

    /// `nil` when the system has no memory for it.
    public init?() {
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

    /// Copies a range of the bytes that parts have together, and returns the copy.
    func gather(_ range: Range<Int>, of parts: [UnsafeRawBufferPointer]) -> UnsafeRawBufferPointer {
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
        return unsafe UnsafeRawBufferPointer(rebasing: bytes[..<range.count])
    }
}
