import CPosix
import Glibc

/// What btrfs needs in order to use and report its space as other file systems do.
package enum Btrfs {
    /// The type number of btrfs in `statfs(2)`.
    fileprivate static let type: Int64 = 0x9123_683e

    /// Frees the space of deleted files, for which btrfs otherwise waits for its periodic commit.
    ///
    /// Blocks until the whole file system is synced. Returns `false` if it is not btrfs.
    package static func freeDeletedFiles(at directory: String) -> Bool {
        guard unsafe weed_file_system_type(directory) == type else { return false }
        let descriptor = retrying { unsafe open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC) }
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        return weed_syncfs(descriptor) == 0
    }
}

extension Disk {
    /// Creates a file for synced appends, which btrfs overwrites in place unless it could repair it.
    ///
    /// Each synced append rewrites the last block, and copy-on-write keeps the old one while any
    /// block of its extent is in use. But only with copy-on-write does btrfs have checksums, without
    /// which a RAID cannot tell its good copy from a damaged one.
    package func createDataFile(_ path: String, _ mode: OpenMode = .createOrTruncate)
        throws(DiskError) -> any DiskFile
    {
        let file = try open(path, mode)
        if let descriptor = file.systemDescriptor, weed_btrfs_has_one_copy(descriptor) != 0 {
            weed_disable_copy_on_write(descriptor)
        }
        return file
    }

    /// Creates an empty file that btrfs always overwrites in place, so that a write to its mapped
    /// pages needs no free space.
    package func createMappedFile(_ path: String) throws(DiskError) {
        let file = try open(path, .createOrTruncate)
        if let descriptor = file.systemDescriptor { weed_disable_copy_on_write(descriptor) }
    }
}

extension DiskFile {
    /// Whether a truncation frees all blocks beyond the new end; btrfs keeps an extent that it only
    /// shortens.
    package var freesTruncatedBlocks: Bool {
        systemDescriptor.map { weed_file_system_of($0).type != Btrfs.type } ?? true
    }
}
