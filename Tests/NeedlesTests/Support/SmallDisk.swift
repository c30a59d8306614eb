import Glibc
import Model
import Platform
import Locks

@testable import Needles

/// The real file system, on which each of some directories is a file system of a given size.
///
/// Its free space follows from the lengths of the files. Writes fail only while none is free.
final class SmallDisk: Disk {
    private let inner = FaultyDisk()
    private let mounts: [(path: String, total: UInt64)]
    /// Bytes that another program has taken on each file system.
    let foreign = Mutex<UInt64>(0)
    /// Paths that are mounted read-only.
    let readOnly = Mutex<[String]>([])
    /// Whether all paths lead to the file system under their mount points.
    let isUnmounted = Mutex(false)

    init(_ mounts: [(path: String, total: UInt64)]) {
        self.mounts = mounts
        inner.fail { [weak self] call, path in
            guard [.write, .reserve, .copy].contains(call) else { return nil }
            return (try? self?.space(at: path))?.available == 0 ? ENOSPC : nil
        }
    }

    private func used(_ directory: String, total: UInt64) -> UInt64 {
        ((try? PosixDisk().list(directory)) ?? []).reduce(0) { sum, name in
            if name == ReserveFile.name { return sum + ReserveFile.bytes(of: total) }
            let path = "\(directory)/\(name)"
            // closing a descriptor of an LMDB file would drop its locks
            var status = stat()
            guard unsafe stat(path, &status) == 0 else { return sum }
            let isDirectory = status.st_mode & S_IFMT == S_IFDIR
            return sum + (isDirectory ? used(path, total: total) : UInt64(status.st_size))
        }
    }

    func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64) {
        guard let mount = mounts.first(where: { path.hasPrefix($0.path) }) else {
            return try inner.space(at: path)
        }
        let taken = used(mount.path, total: mount.total) + foreign.withLock { $0 }
        return (mount.total, mount.total - min(taken, mount.total))
    }

    func fileSystemID(at path: String) -> UInt64? {
        if isUnmounted.withLock({ $0 }) { return .max }
        return mounts.firstIndex { path.hasPrefix($0.path) }.map { UInt64($0) }
    }

    func isReadOnly(at path: String) -> Bool { readOnly.withLock { $0.contains(path) } }

    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile {
        try inner.open(path, mode)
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

extension StoreConfiguration {
    /// A store as a volume server sets it up by default.
    static func server(
        _ paths: [String], max: Int = 0, disk: any Disk = PosixDisk()
    ) -> StoreConfiguration {
        var configuration = StoreConfiguration(
            directories: paths.map { path in
                var directory = Directory(path: path, maxVolumes: max)
                directory.keepsRoomToVacuum = true
                return directory
            })
        configuration.disk = disk
        configuration.keepsInventory = true
        configuration.keepsReserveFile = true
        configuration.commitThreads = 2
        configuration.openWaitSeconds = 60
        return configuration
    }
}

extension VolumeStore {
    /// Creates a volume with one replica.
    @discardableResult
    func createPlain(_ id: VolumeID, in collection: String = "") throws -> Volume {
        try create(id, collection: collection, replication: .single, ttl: .none, diskType: "")
    }
}
