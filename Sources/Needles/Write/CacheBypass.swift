internal import Platform
internal import Synchronization

/// Decides which large files are written past the page cache: those of a flood.
///
/// Finding, filling and writing back pages costs more than all else of a large upload, and pushes out
/// indexes and what clients read. But a file that went past the cache is read from the disk the first time,
/// and files are often read soon after they came. So only a rate that no cache holds for long goes past it.
final class CacheBypass: Sendable {
    /// Smaller bodies always go through the cache, which gathers them into writes of a size that disks like.
    static let leastBytes = 512 << 10
    /// Bytes above the rate that are a burst and no flood yet.
    static let burstBytes = 64 << 20
    /// Writes under way with which the disk counts as busy; more only wait longer.
    static let busyWrites = 4

    private struct State {
        /// Bytes that came above the rate, as of `time`.
        var excess = 0.0
        var time: ContinuousClock.Instant?
        /// At most one for each commit thread.
        var buffers: [DirectBuffer] = []
        /// Writes that wait for the disk.
        var writes = 0
    }

    private let bytesPerSecond: Double
    private let state = Mutex(State())

    /// `nil` for a rate of 0, which is no limit.
    init?(bytesPerSecond: Int) {
        guard bytesPerSecond > 0 else { return nil }
        self.bytesPerSecond = Double(bytesPerSecond)
    }

    /// Counts a body; whether it is to go past the cache.
    func takes(_ bytes: Int, now: @autoclosure () -> ContinuousClock.Instant = .now) -> Bool {
        bytes >= CacheBypass.leastBytes && isFlood(adding: bytes, at: now())
    }

    private func isFlood(adding bytes: Int, at now: ContinuousClock.Instant) -> Bool {
        let burst = Double(CacheBypass.burstBytes)
        return state.withLock { state in
            let allowed = (now - (state.time ?? now)) / .seconds(1) * bytesPerSecond
            // bounded, so that a long flood is forgotten as soon as a short one
            state.excess = min(max(0, state.excess - allowed) + Double(bytes), 2 * burst)
            state.time = now
            return state.excess > burst
        }
    }

    /// Writes parts one behind the other; blocks until the disk has taken them.
    ///
    /// What no sync follows does not queue for a busy disk: the cache takes what the disk cannot.
    func write(
        _ parts: [UnsafeRawBufferPointer], to file: any DiskFile, at offset: UInt64,
        syncFollows: Bool
    ) throws(DiskError) {
        let isAdmitted = state.withLock { state in
            guard syncFollows || state.writes < CacheBypass.busyWrites else { return false }
            state.writes += 1
            return true
        }
        guard isAdmitted else { return try unsafe file.write(parts, at: offset) }
        defer { state.withLock { $0.writes -= 1 } }
        guard let buffer = state.withLock({ $0.buffers.popLast() }) ?? DirectBuffer() else {
            return try unsafe file.write(parts, at: offset)
        }
        defer { state.withLock { $0.buffers.append(buffer) } }
        try unsafe file.writeUncached(parts, at: offset, through: buffer)
    }

    /// Gives its memory back if the flood is over.
    func rest() {
        if !isFlood(adding: 0, at: .now) { state.withLock { $0.buffers = [] } }
    }
}
