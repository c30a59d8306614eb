import Backup
import Glibc
import Platform
import Locks

/// What a disk has not made durable, across the commands that have used it.
final class PageCache: Sendable {
    private let dirty = Mutex<[ino_t: (file: any DiskFile, durable: UInt64)]>([:])

    /// Loses the bytes that were appended to files since their last sync.
    func losePower() throws {
        for (file, durable) in dirty.withLock({ Array($0.values) })
        where try file.length() > durable {
            try file.truncate(to: durable)
        }
        dirty.withLock { $0 = [:] }
    }

    fileprivate func willWrite(_ file: any DiskFile, keeping length: UInt64) {
        let key = PageCache.inode(of: file)
        dirty.withLock { $0[key] = (file, min(length, $0[key]?.durable ?? length)) }
    }

    fileprivate func didSync(_ file: any DiskFile) {
        dirty.withLock { $0[PageCache.inode(of: file)] = nil }
    }

    private static func inode(of file: any DiskFile) -> ino_t {
        var status = stat()
        _ = unsafe fstat(file.systemDescriptor ?? -1, &status)
        return status.st_ino
    }
}

/// The changes that a disk was asked for.
final class DiskCalls: Sendable {
    private let calls = Mutex<[(name: String, path: String)]>([])

    var all: [(name: String, path: String)] { calls.withLock { $0 } }

    func reset() { calls.withLock { $0 = [] } }

    fileprivate func add(_ name: String, _ path: String) {
        calls.withLock { $0.append((name, path)) }
    }
}

/// A real directory on which every change is a step, and which can be full.
struct FaultyDisk: BackupDisk {
    let root: String
    var steps = Steps()
    var cache = PageCache()
    let calls = DiskCalls()
    /// Bytes that all files may have together.
    var capacity = UInt64.max
    /// A folder that cannot be changed.
    var forbidden: String?
    var bug: PlantedBug?
    private var base: PosixDisk { PosixDisk() }

    /// Bytes of all files; one with several names counts once.
    var used: UInt64 {
        var sizes = [ino_t: UInt64]()
        var folders = [root]
        while let folder = folders.popLast() {
            for name in (try? base.list(folder)) ?? [] {
                var status = stat()
                guard unsafe stat("\(folder)/\(name)", &status) == 0 else { continue }
                if status.st_mode & S_IFMT == S_IFDIR {
                    folders.append("\(folder)/\(name)")
                } else {
                    sizes[status.st_ino] = UInt64(status.st_size)
                }
            }
        }
        return sizes.values.reduce(0, +)
    }

    fileprivate func step(_ call: String, _ path: String) throws(DiskError) {
        calls.add(call, path)
        guard steps.take() else { throw DiskError(call: call, path: path, code: EIO) }
        if let forbidden, path.hasPrefix(forbidden) {
            throw DiskError(call: call, path: path, code: EACCES)
        }
    }

    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile {
        guard mode != .read else { return try base.open(path, mode) }
        try step("open", path)
        return FaultyFile(try base.open(path, mode), on: self)
    }

    func openNameless(in directory: String) throws(DiskError) -> any DiskFile {
        try base.openNameless(in: directory)
    }

    func rename(_ path: String, to newPath: String) throws(DiskError) {
        try step("rename", path)
        try base.rename(path, to: newPath)
    }

    func remove(_ path: String) throws(DiskError) {
        guard exists(path) else { return }
        // A folder goes file by file.
        for name in (try? base.list(path)) ?? [] { try remove("\(path)/\(name)") }
        try step("unlink", path)
        try base.remove(path)
    }

    func makeDirectories(_ path: String) throws(DiskError) {
        try step("mkdir", path)
        try base.makeDirectories(path)
    }

    func link(_ path: String, to newPath: String) throws(DiskError) {
        try step("link", newPath)
        try base.link(path, to: newPath)
    }

    func lock(_ path: String, isShared: Bool) throws(DirectoryLock.Failure) -> any Sendable {
        bug == .pruningIgnoresReaders ? () : try base.lock(path, isShared: isShared)
    }

    func syncDirectory(_ path: String) throws(DiskError) { try step("fsync", path) }
    func list(_ path: String) throws(DiskError) -> [String] { try base.list(path) }
    func exists(_ path: String) -> Bool { base.exists(path) }

    func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64) {
        try base.space(at: path)
    }
}

private final class FaultyFile: DiskFile {
    private let base: any DiskFile
    private let disk: FaultyDisk

    init(_ base: any DiskFile, on disk: FaultyDisk) {
        self.base = base
        self.disk = disk
    }

    var path: String { base.path }
    func length() throws(DiskError) -> UInt64 { try base.length() }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError)
        -> Int
    {
        try unsafe base.read(into: buffer, at: offset)
    }

    func readCached(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int? {
        try unsafe read(into: buffer, at: offset)
    }

    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) {
        let count = try admit(UInt64(bytes.byteCount), at: offset)
        try base.write(bytes.extracting(first: Int(count)), at: offset)
        if count < bytes.byteCount { throw DiskError(call: "pwrite", path: path, code: ENOSPC) }
    }

    func copy(
        from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        let count = try admit(length, at: offset)
        let source = (source as? FaultyFile)?.base ?? source
        try base.copy(from: source, at: sourceOffset, to: offset, length: count)
        if count < length { throw DiskError(call: "copy", path: path, code: ENOSPC) }
    }

    /// How many bytes of a write fit on the disk.
    private func admit(_ count: UInt64, at offset: UInt64) throws(DiskError) -> UInt64 {
        try disk.step("pwrite", path)
        let length = try base.length()
        disk.cache.willWrite(base, keeping: length)
        guard disk.capacity != .max else { return count }
        let free = disk.capacity - min(disk.capacity, disk.used)
        return min(count, length + free - min(offset, length + free))
    }

    func sync() throws(DiskError) {
        try disk.step("fdatasync", path)
        if disk.bug != .dataIsNotSynced || !path.hasSuffix(".dat") { disk.cache.didSync(base) }
    }

    func truncate(to length: UInt64) throws(DiskError) {
        try disk.step("ftruncate", path)
        try base.truncate(to: length)
        disk.cache.willWrite(base, keeping: length)
    }

    func reserve(at offset: UInt64, length: UInt64) {}
    func startWriteback(at offset: UInt64, length: UInt64) {}
}
