import Platform
import Locks

/// A ballast file that is removed to make room when the disk is full.
///
/// Deletes append records and compaction creates files, so freeing space needs some free space.
final class ReserveFile: Sendable {
    static let name = "space.reserve"
    /// Room for the new index of a compaction, or for a batch of deletes.
    static let workingBytes: UInt64 = 256 << 10

    private let directory: String
    private let path: String
    private let disk: any Disk
    /// Whether this process has allocated the file and not released it since.
    private let isAllocated = Atomic(false)
    private let changing = Mutex(())

    init(in directory: String, on disk: any Disk) {
        self.directory = directory
        self.disk = disk
        path = "\(directory)/\(ReserveFile.name)"
    }

    /// Returns the size of the reserve for a disk of `total` bytes.
    static func bytes(of total: UInt64) -> UInt64 { min(max(total / 256, 512 << 10), 16 << 20) }

    var isReleased: Bool { !isAllocated.load(ordering: .relaxed) && !disk.exists(path) }

    /// Returns the number of bytes needed to restore the reserve.
    func missingBytes(of total: UInt64) -> UInt64 { isReleased ? ReserveFile.bytes(of: total) : 0 }

    /// Allocates the file if twice its size is free; the next call retries after a failure.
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

    /// Removes the reserve file if the disk is too full to write `bytes`, and returns whether there
    /// may be more free space now.
    ///
    /// The disk counts as too full if less than `bytes` plus ``workingBytes`` is free.
    func release(ifShortOf bytes: UInt64) -> Bool {
        let needed = bytes + ReserveFile.workingBytes
        guard var space = try? disk.space(at: directory), space.available < needed else {
            return false
        }
        // The file that the previous compaction replaced may still take its space.
        let hasFreed = Btrfs.freeDeletedFiles(at: directory)
        if hasFreed { space = (try? disk.space(at: directory)) ?? space }
        guard space.available < needed,
            // Keep the reserve if releasing it would not be enough.
            space.available + ReserveFile.bytes(of: space.total) > bytes
        else { return hasFreed }
        return changing.withLock { _ in
            guard disk.exists(path), (try? disk.remove(path)) != nil else { return hasFreed }
            isAllocated.store(false, ordering: .relaxed)
            // A journalling file system reuses blocks only after their release is committed.
            try? disk.syncDirectory(directory)
            _ = Btrfs.freeDeletedFiles(at: directory)
            return true
        }
    }
}
