import Glibc
import Platform
import Locks

/// The real file system, on which every call under one directory blocks while a test says so.
final class StallingDisk: Disk {
    private let inner = PosixDisk()
    private let stalled = Mutex<String?>(nil)
    /// Reads and writes that have begun to wait.
    let blockedTransfers = Atomic(0)
    /// Whether removals fail, as on a read-only file system.
    let refusesRemoval = Atomic(false)

    /// Stalls a directory; `nil` lets everything go on.
    func stall(_ directory: String?) { stalled.withLock { $0 = directory } }

    fileprivate func isStalled(_ path: String) -> Bool {
        stalled.withLock { $0.map { path.hasPrefix($0) } ?? false }
    }

    fileprivate func wait(_ path: String, isTransfer: Bool = false) {
        if isTransfer, isStalled(path) { blockedTransfers.add(1, ordering: .relaxed) }
        while isStalled(path) { usleep(5000) }
    }

    private func at(_ path: String) -> PosixDisk {
        wait(path)
        return inner
    }

    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile {
        StallingFile(try at(path).open(path, mode), self)
    }

    func openNameless(in directory: String) throws(DiskError) -> any DiskFile {
        try at(directory).openNameless(in: directory)
    }

    func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64) {
        try at(path).space(at: path)
    }

    func rename(_ path: String, to new: String) throws(DiskError) {
        try at(path).rename(path, to: new)
    }
    func remove(_ path: String) throws(DiskError) {
        guard !refusesRemoval.load(ordering: .relaxed) else {
            throw DiskError(call: "unlink", path: path, code: EROFS)
        }
        try at(path).remove(path)
    }
    func syncDirectory(_ path: String) throws(DiskError) { try at(path).syncDirectory(path) }
    func list(_ path: String) throws(DiskError) -> [String] { try at(path).list(path) }
    func exists(_ path: String) -> Bool { at(path).exists(path) }
    func fileSystemID(at path: String) -> UInt64? { at(path).fileSystemID(at: path) }
    func isReadOnly(at path: String) -> Bool { at(path).isReadOnly(at: path) }
    func freeInodes(at path: String) -> UInt64? { at(path).freeInodes(at: path) }
}

private final class StallingFile: DiskFile {
    private let inner: any DiskFile
    private let disk: StallingDisk

    init(_ inner: any DiskFile, _ disk: StallingDisk) {
        self.inner = inner
        self.disk = disk
    }

    var path: String { inner.path }

    private func ready(isTransfer: Bool = false) -> any DiskFile {
        disk.wait(path, isTransfer: isTransfer)
        return inner
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError)
        -> Int
    {
        try unsafe ready(isTransfer: true).read(into: buffer, at: offset)
    }

    func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError)
        -> Int?
    {
        guard !disk.isStalled(path) else { return nil }
        return try unsafe inner.readCached(into: buffer, at: offset)
    }

    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) {
        try ready(isTransfer: true).write(bytes, at: offset)
    }

    func length() throws(DiskError) -> UInt64 { try ready().length() }
    func sync() throws(DiskError) { try ready().sync() }
    func truncate(to length: UInt64) throws(DiskError) { try ready().truncate(to: length) }
    func startWriteback(at offset: UInt64, length: UInt64) {}

    func reserve(at offset: UInt64, length: UInt64) throws(DiskError) {
        try ready().reserve(at: offset, length: length)
    }

    func copy(
        from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        try ready().copy(
            from: (source as? StallingFile)?.inner ?? source, at: sourceOffset, to: offset,
            length: length)
    }
}
