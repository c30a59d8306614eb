import Platform
import Synchronization

/// A wrapper around a disk that lets a ``DiskMonitor`` time the calls, to detect a slow or stalled
/// disk, and that reports errors to its ``DirectoryHealth``.
///
/// It creates no file in a directory whose disk was unmounted, which would lie under the mount point.
struct MonitoredDisk: Disk {
    let base: any Disk
    let monitor: DiskMonitor
    /// The file system that the directory was on at the start, if it was usable.
    let firstFileSystem: UInt64?

    /// Whether the directory's path leads to no other file system than at the start; blocks.
    var isMounted: Bool {
        guard let firstFileSystem, let now = fileSystemID(at: monitor.path) else { return true }
        return now == firstFileSystem
    }

    /// Refuses a new file at once, whereas the periodic probe notices an unmount only seconds later.
    private func requireMounted(for path: String) throws(DiskError) {
        guard path.hasPrefix(monitor.path), !isMounted else { return }
        throw DiskError(call: "open", path: path, code: DiskError.unmounted)
    }

    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile {
        let open = { () throws(DiskError) in try base.open(path, mode) }
        let creates = mode == .create || mode == .createOrTruncate
        if creates { try requireMounted(for: path) }
        return MonitoredFile(
            try creates ? monitor.measureWrite(open) : monitor.measureAccess(open), monitor)
    }

    func openNameless(in directory: String) throws(DiskError) -> any DiskFile {
        try requireMounted(for: directory)
        return MonitoredFile(
            try monitor.measureWrite { () throws(DiskError) in try base.openNameless(in: directory)
            },
            monitor)
    }

    func rename(_ path: String, to newPath: String) throws(DiskError) {
        try monitor.measureLongWrite { () throws(DiskError) in try base.rename(path, to: newPath) }
    }

    func remove(_ path: String) throws(DiskError) {
        try monitor.measureLong { () throws(DiskError) in try base.remove(path) }
    }

    func syncDirectory(_ path: String) throws(DiskError) {
        try monitor.measureWrite { () throws(DiskError) in try base.syncDirectory(path) }
    }

    func list(_ path: String) throws(DiskError) -> [String] {
        try monitor.measure { () throws(DiskError) in try base.list(path) }
    }

    func exists(_ path: String) -> Bool { monitor.measure { base.exists(path) } }

    func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64) {
        try monitor.measure { () throws(DiskError) in try base.space(at: path) }
    }

    func networkFileSystem(at path: String) -> String? { base.networkFileSystem(at: path) }

    func fileSystemID(at path: String) -> UInt64? {
        monitor.measure { base.fileSystemID(at: path) }
    }

    func isReadOnly(at path: String) -> Bool { monitor.measure { base.isReadOnly(at: path) } }

    func freeInodes(at path: String) -> UInt64? { monitor.measure { base.freeInodes(at: path) } }
}

/// An open file of a ``MonitoredDisk``.
final class MonitoredFile: DiskFile {
    /// The number of unsynced bytes above which a sync may be slow even on a healthy disk, so that
    /// the monitor allows it more time.
    private static let shortSyncBytes: UInt64 = 16 << 20

    let monitor: DiskMonitor
    private let base: any DiskFile
    /// Bytes written so far, and how many of them a finished sync has covered.
    private let written = Atomic<UInt64>(0)
    private let synced = Atomic<UInt64>(0)
    /// The file that was reopened to get this one, and whose sync covers this one's writes.
    private let origin: MonitoredFile?

    init(_ base: any DiskFile, _ monitor: DiskMonitor, origin: MonitoredFile? = nil) {
        self.origin = origin
        self.base = base
        self.monitor = monitor
    }

    var path: String { base.path }
    var systemDescriptor: CInt? { base.systemDescriptor }

    func length() throws(DiskError) -> UInt64 {
        try monitor.measure { () throws(DiskError) in try base.length() }
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError)
        -> Int
    {
        defer { monitor.noteRead() }
        return try monitor.measureAccess { () throws(DiskError) in
            try unsafe base.read(into: buffer, at: offset)
        }
    }

    func readCached(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int? {
        if monitor.isCongested, !base.isCached(at: offset, length: UInt64(buffer.count)) {
            return nil
        }
        // After an error the caller reads again on a thread that may block, which reports it.
        let count = try? unsafe base.readCached(into: buffer, at: offset)
        if count == nil { monitor.noteMiss() }
        return count
    }

    func isCached(at offset: UInt64, length: UInt64) -> Bool {
        base.isCached(at: offset, length: length)
    }

    func dropCleanPages(in range: Range<UInt64>) {
        monitor.measureLong { base.dropCleanPages(in: range) }
    }

    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) {
        noteWrite(UInt64(bytes.byteCount))
        try monitor.measureWrite { () throws(DiskError) in
            try base.write(bytes, at: offset)
        }
    }

    func write(_ parts: [UnsafeRawBufferPointer], at offset: UInt64) throws(DiskError) {
        let bytes = unsafe parts.reduce(0) { $0 + $1.count }
        noteWrite(UInt64(bytes))
        try monitor.measureWrite { () throws(DiskError) in
            try unsafe base.write(parts, at: offset)
        }
    }

    func writeUncached(
        _ parts: [UnsafeRawBufferPointer], at offset: UInt64, through buffer: DirectBuffer
    ) throws(DiskError) {
        try monitor.measureWrite { () throws(DiskError) in
            try unsafe base.writeUncached(parts, at: offset, through: buffer)
        }
    }

    func reopenDirect() -> (any DiskFile)? {
        guard let direct = monitor.measure({ base.reopenDirect() }) else { return nil }
        return MonitoredFile(direct, monitor, origin: self)
    }

    /// Counts unsynced bytes, here and in the file whose sync covers them.
    private func noteWrite(_ bytes: UInt64) {
        written.wrappingAdd(bytes, ordering: .relaxed)
        origin?.noteWrite(bytes)
    }

    func sync() throws(DiskError) {
        let start = synced.load(ordering: .relaxed)
        let end = written.load(ordering: .relaxed)
        defer { synced.max(end, ordering: .relaxed) }
        guard end &- start <= MonitoredFile.shortSyncBytes else {
            return try monitor.measureLongWrite { () throws(DiskError) in try base.sync() }
        }
        try monitor.measureWrite { () throws(DiskError) in try base.sync() }
    }

    func truncate(to length: UInt64) throws(DiskError) {
        try monitor.measureLong { () throws(DiskError) in try base.truncate(to: length) }
    }

    func reserve(at offset: UInt64, length: UInt64) throws(DiskError) {
        try monitor.measureLongWrite { () throws(DiskError) in
            try base.reserve(at: offset, length: length)
        }
    }

    func startWriteback(at offset: UInt64, length: UInt64) {
        monitor.measureLong { base.startWriteback(at: offset, length: length) }
    }

    func copy(
        from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        noteWrite(length)
        let source = (source as? MonitoredFile)?.base ?? source
        try monitor.measureLongWrite { () throws(DiskError) in
            try base.copy(from: source, at: sourceOffset, to: offset, length: length)
        }
    }
}
