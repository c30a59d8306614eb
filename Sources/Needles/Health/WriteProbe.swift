import Glibc
import Platform
import Locks

/// Decides whether a directory still takes writes.
///
/// One failed write says little, since it may concern one file. It only makes the probe write a
/// file of its own, and repeat that until it succeeds. A healthy, idle disk is never written to.
final class WriteProbe: Sendable {
    private static let probeBytes = 64 << 10
    /// The number of inodes that a new volume and a large upload need together.
    private static let minimumInodes: UInt64 = 8

    private struct State {
        /// Whether a write has failed since the last probe began.
        var isDue = false
        var failure: String?
    }
    private let state = Mutex(State())

    /// Why the directory takes no writes, or `nil` if it does.
    var failure: String? { state.withLock { $0.failure } }

    /// Runs a call that changes the disk, and notes a failure.
    func observe<R>(_ call: () throws(DiskError) -> R) throws(DiskError) -> R {
        do {
            return try call()
        } catch {
            state.withLock { $0.isDue = true }
            throw error
        }
    }

    /// Updates ``failure``, and blocks on the disk; only one thread may call this.
    func run(in path: String, on disk: any Disk, isMounted: Bool = true) {
        var cause: String?
        if !isMounted {
            // A write would succeed, but on the file system below the mount point.
            cause = "its disk was unmounted or replaced (mount it, and restart the server)"
        } else if let inodes = disk.freeInodes(at: path), inodes < WriteProbe.minimumInodes {
            cause = "its file system has \(inodes) free inodes (df -i)"
        } else if state.withLock({ exchange(&$0.isDue, with: false) }) {
            do {
                let file = try disk.openNameless(in: path)
                let bytes = [UInt8](repeating: 0xa5, count: WriteProbe.probeBytes)
                try unsafe file.write(bytes.span.bytes, at: 0)
                try file.sync()
            } catch {
                state.withLock { $0.isDue = true }
                // A lack of descriptors says nothing about the disk.
                guard error.code != EMFILE, error.code != ENFILE else { return }
                cause = error.description
            }
        }
        state.withLock { state in
            state.failure = cause.map {
                "\(path) takes no writes: \($0); its volumes serve reads, and it gets new files "
                    + "again once the cause is removed"
            }
        }
    }
}
