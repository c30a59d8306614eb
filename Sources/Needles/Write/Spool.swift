public import Bytes
internal import Platform
internal import Synchronization

/// A body being received that is too large for memory: a nameless file in the volume's directory.
///
/// Blocking; used by one thread at a time. Gone with its last reference, also after a crash.
public final class Spool: Sendable {
    let file: any DiskFile
    private let closers: WorkerPool
    private let progress = Mutex((length: UInt64(0), checksum: UInt32(0)))

    /// A spool in an empty file, whose space is freed on a thread of `closers`.
    init(file: any DiskFile, closers: WorkerPool) {
        self.file = file
        self.closers = closers
    }

    deinit {
        // Freeing the space takes the system 0.07 s for 2 GB, and this may be an event loop, which
        // must not wait. To close the file there is not enough: if the other thread is done before
        // this one leaves here, the last reference goes here. So that has nothing left to free.
        let file = file
        closers.submit { try? file.truncate(to: 0) }
    }

    /// Adds bytes at the end.
    ///
    /// Blocks.
    public func append(_ bytes: ByteBuffer) throws(NeedleError) {
        let start = progress.withLock { $0.length }
        try disk { () throws(DiskError) in try file.write(bytes.readableBytesSpan, at: start) }
        let crc = CRC32C.checksum(
            bytes.readableBytesSpan, continuing: progress.withLock { $0.checksum })
        progress.withLock {
            $0.length += UInt64(bytes.readableBytes)
            $0.checksum = crc
        }
    }

    /// Bytes so far.
    public var length: UInt64 { progress.withLock { $0.length } }

    /// CRC-32C of the bytes so far.
    public var checksum: UInt32 { progress.withLock { $0.checksum } }

    /// Reads back, at most `count` bytes; fewer at the end.
    ///
    /// Blocks.
    public func read(at offset: UInt64, upTo count: Int) throws(NeedleError) -> ByteBuffer {
        try readBuffer(file, at: offset, count: count)
    }
}

/// Reads up to `count` bytes into a new buffer; fewer only at the end of the file.
func readBuffer(
    _ file: any DiskFile, at offset: UInt64, count: Int
) throws(NeedleError) -> ByteBuffer {
    var buffer = ByteBuffer(capacity: max(count, 1))
    try readAppending(&buffer, file, at: offset, count: count)
    return buffer
}

/// Reads up to `count` bytes behind what `buffer` has; fewer only at the end of the file.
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

/// Reads `count` bytes behind what `buffer` has, if memory holds all of them.
///
/// `false`, and nothing read, when that would wait for the disk or the file ends before.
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
