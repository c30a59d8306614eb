internal import Platform
internal import Synchronization

/// Disk space set aside in a directory for the day that something else fills the disk.
///
/// A delete appends a record and a compaction creates files, so a disk without a free byte could
/// never be freed.
final class ReserveFile: Sendable {
    static let name = "space.reserve"
    /// Room for the new index of a compaction, or for a batch of deletes.
    static let workingBytes: UInt64 = 256 << 10

    private let directory: String
    private let path: String
    private let disk: any Disk
    /// Whether this process has allocated it, and not released it since.
    private let isAllocated = Atomic(false)
    private let changing = Mutex(())

    init(in directory: String, on disk: any Disk) {
        self.directory = directory
        self.disk = disk
        path = "\(directory)/\(ReserveFile.name)"
    }

    /// Its size on a disk of `total` bytes.
    static func bytes(of total: UInt64) -> UInt64 { min(max(total / 256, 512 << 10), 16 << 20) }

    /// Whether the file is not there.
    var isReleased: Bool { !isAllocated.load(ordering: .relaxed) && !disk.exists(path) }

    /// Bytes that allocating it would take.
    func missingBytes(of total: UInt64) -> UInt64 { isReleased ? ReserveFile.bytes(of: total) : 0 }

    /// Allocates it if that leaves room to work; after a failure the next call tries again.
    func allocate(total: UInt64, free: UInt64) {
        let bytes = ReserveFile.bytes(of: total)
        guard !isAllocated.load(ordering: .relaxed), free >= 2 * bytes else { return }
        changing.withLock { _ in
            do throws(DiskError) {
                try disk.open(path, disk.exists(path) ? .readWrite : .create)
                    .reserve(at: 0, length: bytes)
                isAllocated.store(true, ordering: .relaxed)
            } catch {
                try? disk.remove(path)
            }
        }
    }

    /// Removes it if the disk lacks `bytes` and room to work; returns whether it did.
    func release(ifShortOf bytes: UInt64) -> Bool {
        guard let space = try? disk.space(at: directory),
            space.available < bytes + ReserveFile.workingBytes,
            // not for work that would fail anyway
            space.available + ReserveFile.bytes(of: space.total) > bytes
        else { return false }
        return changing.withLock { _ in
            guard disk.exists(path), (try? disk.remove(path)) != nil else { return false }
            isAllocated.store(false, ordering: .relaxed)
            // a journalling file system reuses blocks only once their release is committed
            try? disk.syncDirectory(directory)
            return true
        }
    }
}
