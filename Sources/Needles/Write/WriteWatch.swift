import Glibc
import Platform
import Locks

/// Decides how long verified bytes may be sent from the page cache without verifying them again.
///
/// Linux does not report whether a page was evicted and reread from disk, so a verification is
/// valid for at most a second. It expires at once when another program changes the file.
final class WriteWatch: Sendable {
    /// Nanoseconds for which a verification holds.
    static let lifetime: UInt64 = 1_000_000_000

    private struct State {
        /// The file's change time as last seen.
        var changed: FileTime?
        /// Verifications that began before this time are void.
        var validFrom: UInt64 = 1
    }

    private let file: any DiskFile
    private let state = Mutex(State())
    /// When the last verification began.
    private let latest = Atomic<UInt64>(0)

    init(_ file: any DiskFile) { self.file = file }

    /// Starts a verification; call it before reading the bytes.
    ///
    /// - Returns: The time to pass to ``isFresh(_:)`` later.
    func beginVerifying() -> UInt64 {
        let time = max(checkForChanges(), WriteWatch.now)
        latest.store(time, ordering: .relaxed)
        return time
    }

    /// Returns whether a verification that began at `time` is still valid.
    func isFresh(_ time: UInt64) -> Bool {
        WriteWatch.isRecent(time) && time >= checkForChanges()
    }

    static func isRecent(_ time: UInt64) -> Bool { now < time + lifetime }

    /// Called before an append, which changes the file's times but no verified byte.
    /// - Returns: whether the caller must call ``endOwnWrite()`` after the append.
    func beginOwnWrite() -> Bool {
        let time = latest.load(ordering: .relaxed)
        guard time > 0, WriteWatch.isRecent(time) else { return false }
        _ = checkForChanges()
        return true
    }

    /// Records the file's new change time, so that the append is not taken for another program's.
    func endOwnWrite() {
        let changed = changeTime
        state.withLock { $0.changed = changed }
    }

    /// Voids earlier verifications if the file was changed, and returns `validFrom`.
    private func checkForChanges() -> UInt64 {
        let changed = changeTime
        return state.withLock { state in
            if state.changed != changed {
                state = State(changed: changed, validFrom: WriteWatch.now)
            }
            return state.validFrom
        }
    }

    private var changeTime: FileTime? {
        var status = stat()
        guard let descriptor = file.systemDescriptor, unsafe fstat(descriptor, &status) == 0 else {
            return nil
        }
        return FileTime(status.st_ctim)
    }

    /// Monotonic nanoseconds.
    private static var now: UInt64 {
        var time = timespec()
        unsafe clock_gettime(CLOCK_MONOTONIC, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
