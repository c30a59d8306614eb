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
    ///
    /// One half of the buffer fills while the other is written.
    package func copy(
        from source: any DiskFile, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        let half = buffer.geometry.halfBytes
        var pending: BackgroundCall<Void>?
        // The caller may truncate the file or reuse the buffer, so no write may outlive this call.
        defer { try? pending?.wait() }
        var start = 0
        var done = 0
        while done < length {
            let position = offset + UInt64(done)
            let (count, isWhole) = piece(at: position, left: Int(length) - done, largest: half)
            let range = start..<start + count
            let bytes = unsafe UnsafeMutableRawBufferPointer(rebasing: buffer.bytes[range])
            guard try unsafe source.read(into: bytes, at: UInt64(done)) == count else {
                throw DiskError(call: "pread", path: source.path, code: EIO)
            }
            try pending.take()?.wait()
            if isWhole {
                pending = try writeBehind(pages: range, at: position)
            } else {
                try unsafe file.write(UnsafeRawBufferPointer(bytes).bytes, at: position)
            }
            start = half - start
            done += count
        }
        try pending.take()?.wait()
    }

    /// Starts to write whole pages of the buffer; returns `nil` if they are already written.
    func writeBehind(pages: Range<Int>, at offset: UInt64) throws(DiskError) -> BackgroundCall<
        Void
    >? {
        // A simulated file has no descriptor, and its run must not depend on threads.
        guard file.systemDescriptor != nil else {
            try write(pages: pages, at: offset)
            return nil
        }
        return BackgroundCall(name: "write-behind") { () throws(DiskError) in
            try write(pages: pages, at: offset)
        }
    }

    /// Returns the length of the next write, and whether it consists of whole pages.
    private func piece(at position: UInt64, left: Int, largest: Int) -> (count: Int, isWhole: Bool)
    {
        let page = buffer.geometry.pageBytes
        let intoPage = Int(position % UInt64(page))
        guard intoPage == 0, left >= page else { return (min(left, page - intoPage), false) }
        return (min(left - left % page, largest), true)
    }

    /// Writes `total` bytes in pieces; `fill` puts a range of them at the start of the buffer.
    private func write(
        count total: Int, at offset: UInt64, fill: (Range<Int>) throws(DiskError) -> Void
    ) throws(DiskError) {
        let largest = buffer.geometry.pieceBytes
        var isRefused = false
        var done = 0
        while done < total {
            let position = offset + UInt64(done)
            let (count, isWhole) = piece(at: position, left: total - done, largest: largest)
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
