import Glibc
import Bytes
import Platform

/// Reads up to `count` bytes into a new buffer; fewer only at the end of the file.
func readBuffer(
    _ file: any DiskFile, at offset: UInt64, count: Int
) throws(NeedleError) -> ByteBuffer {
    var buffer = ByteBuffer(capacity: max(count, 1))
    try readAppending(&buffer, file, at: offset, count: count)
    return buffer
}

/// Appends `count` bytes of the file to `buffer`, or fewer at the end of the file.
func readAppending(
    _ buffer: inout ByteBuffer, _ file: any DiskFile, at offset: UInt64, count: Int
) throws(NeedleError) {
    buffer.reserveCapacity(minimumWritableBytes: count)
    var failure: DiskError?
    unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { target in
        do throws(DiskError) {
            let part = unsafe UnsafeMutableRawBufferPointer(rebasing: target[..<count])
            return try unsafe file.read(into: part, at: offset)
        } catch {
            failure = error
            return 0
        }
    }
    if let failure { throw NeedleError(failure) }
}

/// Appends `count` bytes of the file to `buffer` if all of them are in the page cache.
///
/// Returns `false` and appends nothing if the read would block or the file is too short.
func readAppendingCached(
    _ buffer: inout ByteBuffer, _ file: any DiskFile, at offset: UInt64, count: Int
) throws(NeedleError) -> Bool {
    var result = Result<Int, DiskError>.success(0)
    unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { target in
        do throws(DiskError) {
            let part = unsafe UnsafeMutableRawBufferPointer(rebasing: target[..<count])
            let read = try unsafe file.readCached(into: part, at: offset) ?? 0
            result = .success(read)
            return read == count ? count : 0
        } catch {
            result = .failure(error)
            return 0
        }
    }
    return try disk { () throws(DiskError) in try result.get() } == count
}

extension DiskFile {
    /// Starts to load just this range, which keeps the next read of it from reading ahead.
    func loadExactly(at offset: UInt64, count: Int) {
        guard let descriptor = systemDescriptor else { return }
        _ = posix_fadvise(descriptor, off_t(offset), off_t(count), POSIX_FADV_WILLNEED)
    }
}
