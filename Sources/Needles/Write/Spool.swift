public import Bytes
import Platform
import Locks

/// An unnamed temporary file in the volume's directory, for an upload too large for memory.
///
/// Calls block, and only one thread may use a spool at a time. The file disappears with its last
/// reference or with the process.
public final class Spool: Sendable {
    let file: any DiskFile
    private let closers: WorkerPool
    private let progress = Mutex(BlockChecksums())

    /// Creates a spool in the empty `file`; the pool `closers` frees its disk space after use.
    init(file: any DiskFile, closers: WorkerPool) {
        self.file = file
        self.closers = closers
    }

    deinit {
        // Freeing 2 GB takes 0.07 s, too long for an event loop, so a worker truncates the file.
        // Just passing the reference to the worker is not enough: this thread might release its own
        // reference last, and would then free the space itself.
        let file = file
        closers.submit { try? file.truncate(to: 0) }
    }

    /// Adds bytes at the end.
    ///
    /// Blocks.
    public func append(_ bytes: ByteBuffer) throws(NeedleError) {
        let start = progress.withLock { $0.length }
        try disk { () throws(DiskError) in try file.write(bytes.readableBytesSpan, at: start) }
        progress.withLock { $0.append(bytes.readableBytesSpan) }
    }

    package func append(bytes: [UInt8]) throws(NeedleError) { try append(ByteBuffer(bytes: bytes)) }

    /// The number of bytes appended.
    public var length: UInt64 { progress.withLock { $0.length } }

    /// CRC-32C of the bytes so far.
    public var checksum: UInt32 { progress.withLock { $0.checksum } }

    var blockChecksums: BlockChecksums { progress.withLock { $0 } }

    /// Reads `count` bytes at `offset`, or fewer at the end of the file.
    ///
    /// Blocks.
    public func read(at offset: UInt64, upTo count: Int) throws(NeedleError) -> ByteBuffer {
        try readBuffer(file, at: offset, count: count)
    }

    /// The bytes that are copied at a time; the writeback of one piece overlaps the next copy.
    private static let writebackBytes: UInt64 = 4 << 20

    /// Copies the bytes into a data file, past the page cache if `bypass` says so and a sync follows.
    func copy(to target: any DiskFile, at offset: UInt64, syncFollows: Bool, bypass: CacheBypass?)
        throws(DiskError)
    {
        if syncFollows, let bypass, try bypass.copy(self, to: target, at: offset) { return }
        for start in stride(from: 0, to: length, by: Int(Self.writebackBytes)) {
            let count = min(Self.writebackBytes, length - start)
            try target.copy(from: file, at: start, to: offset + start, length: count)
            if syncFollows { target.startWriteback(at: offset + start, length: count) }
        }
    }
}
