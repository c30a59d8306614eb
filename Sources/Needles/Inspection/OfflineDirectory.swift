import Glibc
import Platform

/// A lock that keeps servers out of a volume directory until this value is released.
package struct OfflineDirectory: Sendable {
    private let lock: DirectoryLock
    let path: String

    /// Locks `path`; throws ``NeedleError/inUse(directory:pid:)`` while a server runs.
    package init(_ path: String) throws(NeedleError) {
        let isNew = !PosixDisk().exists(path + "/volume.lock")
        lock = try DirectoryLock.engine(path)
        self.path = path
        if isNew { FileOwner.ofVolumes(in: path)?.give(path + "/volume.lock") }
    }

    /// Returns whether any process has the file open for writing.
    ///
    /// This detects a running SeaweedFS server, which ignores weed's directory lock. The check
    /// requests a read lease, which the kernel refuses while the file has a writer. Returns `false`
    /// where leases are not supported.
    package static func isOpenForWriting(_ path: String) -> Bool {
        guard PosixDisk().networkFileSystem(at: path) == nil,
            let file = try? PosixDisk().open(path, .read), let descriptor = file.systemDescriptor
        else { return false }
        defer { withExtendedLifetime(file) {} }
        let setSignal: CInt = 10
        let setLease: CInt = 1024
        // A lease break sends SIGIO by default, which would kill the process.
        _ = fcntl(descriptor, setSignal, SIGURG)
        return fcntl(descriptor, setLease, F_RDLCK) != 0 && errno == EAGAIN
    }
}
