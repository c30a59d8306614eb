import Glibc
import Platform

/// Appends to a regular file, and leaves holes in place of blocks of zeros.
enum SparseWriter {
    /// The block size of common file systems.
    private static let block = 4096

    /// Appends bytes at the descriptor's position, which is `length`; returns `errno` on failure.
    static func append(_ bytes: RawSpan, to descriptor: CInt, length: UInt64) -> CInt? {
        // The bytes before `written` are in the file or skipped, and `start` begins the next block.
        var written = 0
        var start = 0
        while start < bytes.byteCount {
            let room = block - Int((length + UInt64(start)) % UInt64(block))
            let end = min(start + room, bytes.byteCount)
            if isZero(bytes.extracting(start..<end)) {
                let data = bytes.extracting(written..<start)
                if let code = Descriptor.writeAll(data, to: descriptor) { return code }
                guard lseek(descriptor, end - start, SEEK_CUR) >= 0 else { return errno }
                written = end
            }
            start = end
        }
        guard written == bytes.byteCount else {
            return Descriptor.writeAll(bytes.extracting(written..<start), to: descriptor)
        }
        // Seeking alone does not make the file longer.
        return ftruncate(descriptor, off_t(length) + written) == 0 ? nil : errno
    }

    private static func isZero(_ bytes: RawSpan) -> Bool {
        unsafe bytes.withUnsafeBytes { bytes in
            guard let first = bytes.baseAddress else { return true }
            // If the first byte is zero and each byte equals the next, all are zero.
            return unsafe bytes[0] == 0 && memcmp(first, first + 1, bytes.count - 1) == 0
        }
    }
}
