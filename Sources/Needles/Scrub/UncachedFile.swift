import Bytes
import Glibc
package import Platform
import Locks

/// A read-only view of a file that bypasses the page cache, if `O_DIRECT` is supported.
///
/// The view has a fixed length. If the file is shorter, the missing bytes read as zeros. An
/// unreadable sector reads as filler bytes. In both cases, the affected records fail verification
/// like any other damaged record.
package final class UncachedFile: DiskFile {
    /// The size of the recently read blocks that stay in memory, because a scan's windows overlap.
    private static let keptBytes: UInt64 = 3 << 20
    /// The alignment that `O_DIRECT` requires of offsets, lengths and addresses.
    private static let alignment = 4096
    static let filler: UInt8 = 0xa5

    private struct State {
        var pacer: Pacer
        var blocks: [(start: UInt64, bytes: ByteBuffer)] = []
    }

    private let source: any DiskFile
    private let end: UInt64
    /// The size of one disk read.
    private let blockBytes: UInt64
    private let fillsBadSectors: Bool
    private let isOver: @Sendable () -> Bool
    /// The `O_DIRECT` descriptor, or -1 if it could not be opened.
    private let descriptor: CInt
    private let state: Mutex<State>

    /// Creates a view of the first `end` bytes of `source`.
    ///
    /// `pacer` limits the rate of disk reads. Disk reads fail once `isOver` returns true.
    package init(
        _ source: any DiskFile, end: UInt64, pacer: Pacer, blockBytes: UInt64 = 256 << 10,
        fillsBadSectors: Bool = true, isOver: @escaping @Sendable () -> Bool
    ) {
        self.blockBytes = blockBytes
        self.fillsBadSectors = fillsBadSectors
        self.source = source
        self.end = end
        self.isOver = isOver
        state = Mutex(State(pacer: pacer))
        // Reopen by descriptor, because a compaction may have replaced the file at the path.
        let path = source.systemDescriptor.map { "/proc/self/fd/\($0)" }
        descriptor = path.map { unsafe open($0, O_RDONLY | O_CLOEXEC | __O_DIRECT) } ?? -1
    }

    /// Creates a view of a file that was just written, in which a bad sector is an error.
    convenience init(scanning source: any DiskFile, end: UInt64) {
        self.init(source, end: end, pacer: Pacer(nil), blockBytes: 1 << 20, fillsBadSectors: false)
        {
            false
        }
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    package var path: String { source.path }

    package func length() -> UInt64 { end }

    /// Drops the cached blocks, so that the next read goes to the disk.
    func forget() { state.withLock { $0.blocks = [] } }

    package func read(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int {
        let total = Int(min(UInt64(buffer.count), end - min(offset, end)))
        var done = 0
        while done < total {
            let position = offset + UInt64(done)
            let skipped = Int(position % blockBytes)
            let bytes = try block(at: position - UInt64(skipped))
            let count = min(total - done, bytes.readableBytes - skipped)
            unsafe bytes.withUnsafeReadableBytes { block in
                unsafe UnsafeMutableRawBufferPointer(rebasing: buffer[done...]).copyMemory(
                    from: UnsafeRawBufferPointer(rebasing: block[skipped..<skipped + count]))
            }
            done += count
        }
        return total
    }

    private func block(at start: UInt64) throws(DiskError) -> ByteBuffer {
        let known = state.withLock { state in state.blocks.last { $0.start == start }?.bytes }
        if let known { return known }
        guard !isOver() else { throw DiskError(call: "scrub", path: path, code: ECANCELED) }
        let count = Int(min(blockBytes, end - start))
        var bytes = state.withLock {
            $0.blocks.count < UncachedFile.keptBytes / blockBytes
                ? ByteBuffer() : $0.blocks.removeFirst().bytes
        }
        if try !fetch(at: start, count: count, into: &bytes) {
            var sector = ByteBuffer()
            for done in stride(from: 0, to: count, by: UncachedFile.alignment) {
                let length = min(UncachedFile.alignment, count - done)
                if try fetch(at: start + UInt64(done), count: length, into: &sector) {
                    bytes.writeImmutableBuffer(sector)
                } else {
                    bytes.writeRepeatingByte(UncachedFile.filler, count: length)
                }
            }
        }
        state.withLock { [bytes] state in
            state.blocks.append((start, bytes))
            state.pacer.pay(count, unless: isOver)
        }
        return bytes
    }

    /// Reads exactly `count` bytes, or returns `false` and leaves `bytes` empty on a media error.
    private func fetch(at offset: UInt64, count: Int, into bytes: inout ByteBuffer)
        throws(DiskError) -> Bool
    {
        do {
            try readFromDisk(at: offset, count: count, into: &bytes)
            return true
        } catch {
            guard error.isMediaError else { throw error }
            (source as? MonitoredFile)?.monitor.health.suspect()
            guard fillsBadSectors else { throw error }
            return false
        }
    }

    /// Replaces `bytes` with exactly `count` bytes from an aligned offset, and hides no error.
    func readFromDisk(at offset: UInt64, count: Int, into bytes: inout ByteBuffer) throws(DiskError)
    {
        let unit = UncachedFile.alignment
        let rounded = (count + unit - 1) / unit * unit
        bytes.clear(minimumCapacity: rounded + unit)
        let (first, read) = try unsafe bytes.withUnsafeMutableWritableBytes {
            all throws(DiskError) -> (Int, Int) in
            let first = -Int(bitPattern: all.baseAddress) & (unit - 1)
            let part = unsafe UnsafeMutableRawBufferPointer(rebasing: all[first..<first + rounded])
            return (first, try unsafe readDirectly(into: part, at: offset))
        }
        bytes.moveWriterIndex(to: first + min(read, count))
        bytes.moveReaderIndex(to: first)
        if read < count { bytes.writeRepeatingByte(0, count: count - read) }
    }

    private func readDirectly(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int {
        while descriptor >= 0 {
            let read = {
                unsafe pread(self.descriptor, buffer.baseAddress, buffer.count, off_t(offset))
            }
            let count = (source as? MonitoredFile)?.monitor.measure(read) ?? read()
            if count == buffer.count { return count }
            if count >= 0 {
                // A read also stops short before a bad sector, which only the next one reports.
                let rest = unsafe UnsafeMutableRawBufferPointer(rebasing: buffer[count...])
                return try unsafe count + source.read(into: rest, at: offset + UInt64(count))
            }
            if errno == EINTR { continue }
            guard errno == EINVAL else { throw DiskError(call: "pread", path: path, code: errno) }
            // The device needs a larger alignment, so fall back to a buffered read.
            break
        }
        return try unsafe source.read(into: buffer, at: offset)
    }

    package func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Int? {
        nil
    }

    private var refusal: DiskError { DiskError(call: "write", path: path, code: EBADF) }

    package func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) { throw refusal }
    package func sync() throws(DiskError) { throw refusal }
    package func truncate(to length: UInt64) throws(DiskError) { throw refusal }
    package func reserve(at offset: UInt64, length: UInt64) throws(DiskError) { throw refusal }
    package func startWriteback(at offset: UInt64, length: UInt64) {}

    package func copy(
        from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError) { throw refusal }
}
