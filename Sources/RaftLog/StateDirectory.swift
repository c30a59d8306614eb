import Glibc
import Platform

/// Checks the directory of a running master (`-mdir`) for faults that its writes do not reveal.
///
/// Writes to a deleted log succeed, and a full disk fails them only once the reserve is used up.
package struct StateDirectory: Sendable {
    /// The free space below which the disk counts as full.
    package static let leastFreeBytes: UInt64 = 1 << 20

    private struct FileID: Equatable {
        let device: UInt64
        let inode: UInt64
    }

    private let path: String
    private let log: FileID?

    /// Notes which file is the Raft log in `path`; call it once the log is open.
    package init(_ path: String) {
        self.path = path
        log = try? StateDirectory.logFile(in: path)
    }

    /// Returns a description of the directory's fault, or `nil` if it has none; may block.
    package func problem() -> String? {
        let vanished = "-mdir \(path) has vanished: its Raft log was deleted, replaced or unmounted"
        do throws(DiskError) {
            guard try StateDirectory.logFile(in: path) == log else { return vanished }
            return StateDirectory.isFull(path) ? "the disk of -mdir \(path) is full" : nil
        } catch {
            return error.isNotFound || error.code == ENOTDIR
                ? vanished : "-mdir \(path) cannot be read: \(error)"
        }
    }

    /// Returns whether the disk of `path` is known to be full; may block.
    package static func isFull(_ path: String) -> Bool {
        guard let space = try? PosixDisk().space(at: path) else { return false }
        // A file system that reports no size is not known to be full.
        return space.total > 0 && space.available < leastFreeBytes
    }

    /// Returns whether a master in `path` has chosen a cluster, or its state cannot be read.
    package static func hasCluster(_ path: String) -> Bool {
        guard RaftLog.hasState(in: path) else { return false }
        guard let identity = try? Identity.load(path + "/raft", PosixDisk()) else { return true }
        return identity.cluster != nil
    }

    private static func logFile(in directory: String) throws(DiskError) -> FileID {
        let path = directory + "/raft/data.mdb"
        var status = stat()
        guard unsafe stat(path, &status) == 0 else {
            throw DiskError(call: "stat", path: path, code: errno)
        }
        return FileID(device: UInt64(status.st_dev), inode: UInt64(status.st_ino))
    }
}
