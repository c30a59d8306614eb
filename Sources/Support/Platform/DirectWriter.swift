import Glibc

/// Writes a range of a file with direct I/O, in ascending order.
///
/// Partial pages at either end use the page cache, so that no page mixes direct and buffered I/O.
/// Durability still requires a sync. On an error any part of the range may have been written.
package struct DirectWriter: Sendable {
    private let file: any DiskFile
    private let direct: any DiskFile
    let buffer: DirectBuffer

    /// Creates a writer, or returns `nil` if `file` cannot be opened for direct I/O.
    package init?(_ file: any DiskFile, through buffer: DirectBuffer) {
        guard let direct = file.reopenDirect() else { return nil }
        self.file = file
        self.direct = direct
        self.buffer = buffer
    }

    /// Writes `parts` consecutively, starting at `offset`.
    func write(_ parts: [UnsafeRawBufferPointer], at offset: UInt64) throws(DiskError) {
        let total = unsafe parts.reduce(0) { $0 + $1.count }
        // Preallocation keeps the range contiguous on disk. Its first and last pages may be
        // buffered, and would otherwise be allocated later and elsewhere.
        try file.reserve(at: offset, length: UInt64(total))
        try write(count: total, at: offset) { unsafe buffer.gather($0, of: parts) }
    }

    /// Copies the first `length` bytes of `source` to a range that the caller has reserved.
    package func copy(
        from source: any DiskFile, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        try write(count: Int(length), at: offset) { (range) throws(DiskError) in
            let piece = unsafe UnsafeMutableRawBufferPointer(rebasing: buffer.bytes[..<range.count])
            let count = try unsafe source.read(into: piece, at: UInt64(range.lowerBound))
            guard count == range.count else {
                throw DiskError(call: "pread", path: source.path, code: EIO)
            }
        }
    }

    /// Writes `total` bytes in pieces; `fill` puts a range of them at the start of the buffer.
    private func write(
        count total: Int, at offset: UInt64, fill: (Range<Int>) throws(DiskError) -> Void
    ) throws(DiskError) {
        let page = buffer.geometry.pageBytes
        let largest = buffer.geometry.pieceBytes
        var isRefused = false
        var done = 0
        while done < total {
            let position = offset + UInt64(done)
            let left = total - done
            let intoPage = Int(position % UInt64(page))
            let isWhole = intoPage == 0 && left >= page
            let count = isWhole ? min(left - left % page, largest) : min(left, page - intoPage)
            try fill(done..<done + count)
            if isWhole, !isRefused {
                isRefused = try !write(pages: 0..<count, at: position)
            } else {
                let piece = unsafe UnsafeRawBufferPointer(rebasing: buffer.bytes[..<count])
                try unsafe file.write(piece.bytes, at: position)
            }
            done += count
        }
    }

    /// Writes whole pages of the buffer, and returns `false` if they had to use the page cache.
    @discardableResult
    func write(pages: Range<Int>, at offset: UInt64) throws(DiskError) -> Bool {
        let piece = unsafe UnsafeRawBufferPointer(rebasing: buffer.bytes[pages])
        do throws(DiskError) {
            try unsafe direct.write(piece.bytes, at: offset)
            return true
        } catch {
            // A file system may accept the open and refuse the write, as when its device needs a
            // larger alignment.
            guard error.code == EINVAL || error.code == EOPNOTSUPP else { throw error }
        }
        try unsafe file.write(piece.bytes, at: offset)
        return false
    }
}
