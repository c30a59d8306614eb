import Platform
import Locks

/// Decides which large files are written with direct I/O, and provides the buffers for it.
///
/// Copying into the page cache is the largest cost of a large upload, and evicts indexes and hot
/// files. But files are often read soon after upload. So the cache is bypassed only when uploads
/// arrive so fast that they would soon be evicted anyway, or when a very large one must wait for
/// the disk in any case.
final class CacheBypass: Sendable {
    /// The sizes that govern direct writes; simulations use smaller ones.
    struct Sizes: Sendable {
        /// The smallest body that may bypass the page cache; smaller ones benefit from its
        /// coalescing of writes.
        var minimumBytes = 512 << 10
        /// The size above which a synced ``Spool`` bypasses the page cache at any upload rate.
        var cachedSpoolBytes = 8 << 20
        var geometry = DirectBuffer.Geometry()
    }

    /// The number of bytes by which a burst may exceed the rate and still be cached.
    static let burstBytes = 64 << 20
    /// The number of concurrent direct writes at which a disk counts as busy.
    static let busyWrites = 4

    private struct State {
        /// The bytes received in excess of the rate, as of `time`.
        var excess = 0.0
        var time: ContinuousClock.Instant?
        /// Reusable buffers, at most one per commit thread.
        var buffers: [DirectBuffer] = []
        /// The number of direct writes in progress.
        var writes = 0
    }

    private let bytesPerSecond: Double
    private let sizes: Sizes
    private let directories: Int
    private let state = Mutex(State())

    /// Creates a bypass for upload rates above `bytesPerSecond`; returns `nil` for 0, which
    /// disables bypassing.
    init?(bytesPerSecond: Int, directories: Int = 1, sizes: Sizes = Sizes()) {
        guard bytesPerSecond > 0 else { return nil }
        self.bytesPerSecond = Double(bytesPerSecond)
        self.sizes = sizes
        self.directories = directories
    }

    /// How copies, compactions and shards are written, which no client is about to read.
    var bulkPolicy: BulkWriter.Policy {
        var policy = BulkWriter.Policy()
        policy.cachedBytes = sizes.cachedSpoolBytes
        policy.geometry = sizes.geometry
        return policy
    }

    /// Counts a body against the rate, and returns whether it should bypass the cache.
    func shouldBypass(_ bytes: Int, now: @autoclosure () -> ContinuousClock.Instant = .now) -> Bool
    {
        bytes >= sizes.minimumBytes && exceedsRate(adding: bytes, at: now())
    }

    private func exceedsRate(adding bytes: Int, at now: ContinuousClock.Instant) -> Bool {
        let burst = Double(CacheBypass.burstBytes)
        return state.withLock { state in
            let allowed = (now - (state.time ?? now)) / .seconds(1) * bytesPerSecond
            // Cap the excess, so that caching resumes promptly even after a long overload.
            state.excess = min(max(0, state.excess - allowed) + Double(bytes), 2 * burst)
            state.time = now
            return state.excess > burst
        }
    }

    /// Writes `parts` consecutively with direct I/O.
    ///
    /// Blocks. If the disk is busy and no sync follows, writes to the page cache instead.
    func write(
        _ parts: [UnsafeRawBufferPointer], to file: any DiskFile, at offset: UInt64,
        syncFollows: Bool
    ) throws(DiskError) {
        guard let buffer = beginWrite(syncFollows: syncFollows) else {
            return try unsafe file.write(parts, at: offset)
        }
        defer { endWrite(buffer) }
        try unsafe file.writeUncached(parts, at: offset, through: buffer)
    }

    /// Copies a spool with direct I/O to a reserved range of `file`, which is about to be synced.
    ///
    /// Blocks.
    ///
    /// - Returns: `false` if nothing was written, and the caller must copy through the page cache.
    func copy(_ spool: Spool, to file: any DiskFile, at offset: UInt64) throws(DiskError) -> Bool {
        let length = spool.length
        guard length > sizes.cachedSpoolBytes || shouldBypass(Int(length)),
            let buffer = beginWrite(syncFollows: true)
        else { return false }
        defer { endWrite(buffer) }
        guard let writer = DirectWriter(file, through: buffer) else { return false }
        try writer.copy(from: spool.file, to: offset, length: length)
        return true
    }

    /// Counts a direct write and returns its buffer, or `nil` if the write must use the cache.
    private func beginWrite(syncFollows: Bool) -> DirectBuffer? {
        let isAdmitted = state.withLock { state in
            guard syncFollows || state.writes < CacheBypass.busyWrites * directories else {
                return false
            }
            state.writes += 1
            return true
        }
        guard isAdmitted else { return nil }
        let buffer = state.withLock { $0.buffers.popLast() } ?? DirectBuffer(sizes.geometry)
        if buffer == nil { state.withLock { $0.writes -= 1 } }
        return buffer
    }

    private func endWrite(_ buffer: DirectBuffer) {
        state.withLock { state in
            state.writes -= 1
            state.buffers.append(buffer)
        }
    }

    /// Frees the buffers once the rate is back below the limit.
    func releaseIdleBuffers() {
        if !exceedsRate(adding: 0, at: .now) { state.withLock { $0.buffers = [] } }
    }
}
