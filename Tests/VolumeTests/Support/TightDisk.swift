import Glibc
import Platform
import Locks

/// The real file system, with as much space, and as slow to open volumes, as a test says.
final class TightDisk: Disk {
    private let inner = PosixDisk()
    private let free = Mutex<UInt64>(1 << 30)
    private let isHolding = Mutex(false)

    /// Sets the free bytes of every directory, of 1 TiB.
    func setFree(_ bytes: UInt64) { free.withLock { $0 = bytes } }

    /// Blocks each opening of a data file until it is called again.
    func holdDataFiles(_ flag: Bool) { isHolding.withLock { $0 = flag } }

    func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64) {
        (1 << 40, free.withLock { $0 })
    }

    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile {
        while path.hasSuffix(".dat"), isHolding.withLock({ $0 }) { usleep(1000) }
        return try inner.open(path, mode)
    }

    func openNameless(in directory: String) throws(DiskError) -> any DiskFile {
        try inner.openNameless(in: directory)
    }

    func rename(_ path: String, to newPath: String) throws(DiskError) {
        try inner.rename(path, to: newPath)
    }

    func remove(_ path: String) throws(DiskError) { try inner.remove(path) }
    func syncDirectory(_ path: String) throws(DiskError) { try inner.syncDirectory(path) }
    func list(_ path: String) throws(DiskError) -> [String] { try inner.list(path) }
    func exists(_ path: String) -> Bool { inner.exists(path) }
}
