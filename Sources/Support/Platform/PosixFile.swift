import CPosix
import Glibc

/// A file of the real file system; closed when the last reference goes.
final class PosixFile: DiskFile {
    let descriptor: CInt
    let path: String
    private let allocation: XFSAllocation

    init(descriptor: CInt, path: String, isExistingFile: Bool = false) {
        allocation = XFSAllocation(isExistingFile: isExistingFile)
        self.descriptor = descriptor
        self.path = path
    }

    deinit { SlowClose.close(descriptor) }

    private func failure(_ call: String) -> DiskError {
        DiskError(call: call, path: path, code: errno)
    }

    func length() throws(DiskError) -> UInt64 {
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0 else { throw failure("fstat") }
        return UInt64(status.st_size)
    }

    func read(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int {
        var done = 0
        while done < buffer.count {
            let rest = unsafe UnsafeMutableRawBufferPointer(rebasing: buffer[done...])
            let count = retrying {
                unsafe pread(descriptor, rest.baseAddress, rest.count, off_t(offset) + off_t(done))
            }
            guard count >= 0 else { throw failure("pread") }
            if count == 0 { break }
            done += count
        }
        return done
    }

    func readCached(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int? {
        let count = retrying {
            unsafe weed_pread_nowait(descriptor, buffer.baseAddress, buffer.count, off_t(offset))
        }
        // After a short or unsupported read, the caller retries on a thread that may block.
        if count == buffer.count { return count }
        if count >= 0 || errno == EAGAIN || errno == EOPNOTSUPP || errno == ENOSYS { return nil }
        throw failure("preadv2")
    }

    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) {
        allocation.willWrite(descriptor, at: offset, length: UInt64(bytes.byteCount))
        try unsafe bytes.withUnsafeBytes { (buffer) throws(DiskError) in
            var done = 0
            while done < buffer.count {
                let rest = unsafe UnsafeRawBufferPointer(rebasing: buffer[done...])
                let count = retrying {
                    unsafe pwrite(
                        descriptor, rest.baseAddress, rest.count, off_t(offset) + off_t(done))
                }
                guard count >= 0 else { throw failure("pwrite") }
                guard count > 0 else {
                    throw DiskError(call: "pwrite", path: path, code: ENOSPC)
                }
                done += count
            }
        }
    }

    func write(
        _ parts: [UnsafeRawBufferPointer], at offset: UInt64
    ) throws(DiskError) {
        let length = unsafe parts.reduce(0) { $0 + $1.count }
        allocation.willWrite(descriptor, at: offset, length: UInt64(length))
        var position = offset
        var vectors = unsafe parts.map {
            unsafe iovec(
                iov_base: UnsafeMutableRawPointer(mutating: $0.baseAddress), iov_len: $0.count)
        }
        // `first` is the first buffer that is not written completely. A short write may end within
        // it.
        var first = 0
        while unsafe first < vectors.count {
            let count = unsafe vectors.withUnsafeBufferPointer { all in
                let rest = unsafe all[first...].prefix(PosixFile.maximumVectors)
                return retrying {
                    unsafe pwritev(
                        descriptor, UnsafeBufferPointer(rebasing: rest).baseAddress,
                        CInt(rest.count), off_t(position))
                }
            }
            guard count >= 0 else { throw failure("pwritev") }
            position += UInt64(count)
            var left = count
            while unsafe first < vectors.count, unsafe vectors[first].iov_len <= left {
                unsafe left -= vectors[first].iov_len
                first += 1
            }
            guard unsafe count > 0 || first == vectors.count else {
                throw DiskError(call: "pwritev", path: path, code: ENOSPC)
            }
            if left > 0 {
                unsafe vectors[first].iov_base = vectors[first].iov_base?.advanced(by: left)
                unsafe vectors[first].iov_len -= left
            }
        }
    }

    func reopenDirect() -> (any DiskFile)? {
        let reopened = weed_reopen_direct(descriptor)
        return reopened >= 0 ? PosixFile(descriptor: reopened, path: path) : nil
    }

    /// The maximum number of buffers per system call (`IOV_MAX`).
    private static let maximumVectors = 1024

    var systemDescriptor: CInt? { descriptor }

    func isCached(at offset: UInt64, length: UInt64) -> Bool {
        weed_is_cached(descriptor, off_t(offset), off_t(length)) != 0
    }

    func dropCleanPages(in range: Range<UInt64>) {
        _ = posix_fadvise(
            descriptor, off_t(range.lowerBound), off_t(range.count), POSIX_FADV_DONTNEED)
    }

    func sync() throws(DiskError) {
        guard retrying({ fdatasync(descriptor) }) == 0 else { throw failure("fdatasync") }
    }

    func truncate(to length: UInt64) throws(DiskError) {
        defer { allocation.didTruncate() }
        guard retrying({ ftruncate(descriptor, off_t(length)) }) == 0 else {
            throw failure("ftruncate")
        }
    }

    func reserve(at offset: UInt64, length: UInt64) throws(DiskError) {
        allocation.willReserve(descriptor, at: offset)
        let result = retrying { weed_reserve(descriptor, off_t(offset), off_t(length)) }
        // Without `fallocate` support, a later write reports the lack of space.
        guard result == 0 || errno == EOPNOTSUPP else { throw failure("fallocate") }
        allocation.didReserve(upTo: offset + length)
    }

    func startWriteback(at offset: UInt64, length: UInt64) {
        _ = weed_start_writeback(descriptor, off_t(offset), off_t(length))
    }

    func copy(
        from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        guard let source = source as? PosixFile else {
            throw DiskError(call: "copy_file_range", path: path, code: EXDEV)
        }
        allocation.willWrite(descriptor, at: offset, length: length)
        var from = off_t(sourceOffset)
        var to = off_t(offset)
        let end = from + off_t(length)
        while from < end {
            let count = retrying {
                unsafe weed_copy_range(source.descriptor, &from, descriptor, &to, Int(end - from))
            }
            if count == 0 { throw DiskError(call: "copy_file_range", path: path, code: EIO) }
            guard count > 0 else {
                // Fall back to reading and writing if the kernel cannot copy between these files.
                guard [EXDEV, EINVAL, EOPNOTSUPP, ENOSYS, EPERM].contains(errno) else {
                    throw failure("copy_file_range")
                }
                return try copyThroughBuffer(from: source, at: from, to: to, end: end)
            }
        }
    }

    /// Copies the source's bytes from `start` up to `end` by reading and writing them.
    private func copyThroughBuffer(
        from source: PosixFile, at start: off_t, to target: off_t, end: off_t
    ) throws(DiskError) {
        let piece = 1 << 20
        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: piece, alignment: 16)
        defer { unsafe buffer.deallocate() }
        var from = start
        while from < end {
            let wanted = min(piece, Int(end - from))
            let part = unsafe UnsafeMutableRawBufferPointer(rebasing: buffer[..<wanted])
            guard try unsafe source.read(into: part, at: UInt64(from)) == wanted else {
                throw DiskError(call: "pread", path: source.path, code: EIO)
            }
            try unsafe write(UnsafeRawBufferPointer(part).bytes, at: UInt64(target + from - start))
            from += off_t(wanted)
        }
    }
}

extension DiskFile {
    /// Drops the file from the page cache, and returns whether its next reads are certain to reach the disk.
    package func evictFromCache() throws(DiskError) -> Bool {
        guard let systemDescriptor else { return false }
        return weed_evict(systemDescriptor, off_t(try length())) != 0
    }
}
