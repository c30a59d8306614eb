internal import Glibc
internal import Platform
internal import Synchronization

/// Decides whether a directory still takes writes.
///
/// One failed write says little, since it may concern one file. It only makes the probe write a
/// file of its own, and repeat that until it succeeds. A healthy, idle disk is never written to.
final class WriteProbe: Sendable {
    private static let probeBytes = 64 << 10
    /// The number of inodes that a new volume and a large upload need together.
    private static let minimumInodes: UInt64 = 8

    private struct State {
        /// The offset at which to write, or `nil` if no write has failed since the last probe.
        var pending: UInt64?
        var failure: String?
    }
    private let state = Mutex(State())

    /// Why the directory takes no writes, or `nil` if it does.
    var failure: String? { state.withLock { $0.failure } }

    /// Runs a call that changes the disk, and notes a failure; `end` is the offset that it reaches.
    func observe<R>(upTo end: UInt64 = 0, _ call: () throws(DiskError) -> R) throws(DiskError) -> R
    {
        do {
            return try call()
        } catch {
            note(error, end: end)
            throw error
        }
    }

    private func note(_ error: DiskError, end: UInt64) {
        // Only a limit on the file size depends on the offset.
        let offset = error.code == EFBIG ? end - min(end, UInt64(WriteProbe.probeBytes)) : 0
        state.withLock { $0.pending = max($0.pending ?? 0, offset) }
    }

    /// Updates ``failure``, and blocks on the disk; only one thread may call this.
    func run(in path: String, on disk: any Disk) {
        var cause: String?
        if let inodes = disk.freeInodes(at: path), inodes < WriteProbe.minimumInodes {
            cause = "its file system has \(inodes) free inodes (df -i)"
        } else if let offset = state.withLock({ $0.pending.take() }) {
            do {
                let file = try disk.openNameless(in: path)
                let bytes = [UInt8](repeating: 0xa5, count: WriteProbe.probeBytes)
                try unsafe file.write(bytes.span.bytes, at: offset)
                try file.sync()
            } catch {
                note(error, end: offset + UInt64(WriteProbe.probeBytes))
                // A lack of descriptors says nothing about the disk.
                guard error.code != EMFILE, error.code != ENFILE else { return }
                cause = error.description
            }
        }
        state.withLock { state in
            state.failure = cause.map {
                "\(path) takes no writes: \($0); its volumes serve reads, and take writes again "
                    + "once the cause is removed"
            }
        }
    }
}
