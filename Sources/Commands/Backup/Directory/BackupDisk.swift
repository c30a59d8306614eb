import Glibc
package import Platform

/// The file system of a backup directory; every change to the directory goes through it.
package protocol BackupDisk: Disk {
    /// Creates a folder and its parents, durably.
    func makeDirectories(_ path: String) throws(DiskError)
    /// Creates a hard link.
    func link(_ path: String, to newPath: String) throws(DiskError)
    /// Locks an existing file or folder until the returned value is released.
    ///
    /// The lock is exclusive unless `isShared` is set.
    func lock(_ path: String, isShared: Bool) throws(DirectoryLock.Failure) -> any Sendable
}

extension BackupDisk {
    /// Returns whether two paths are hard links to one file.
    func isSameFile(_ path: String, _ other: String) -> Bool {
        let files = [path, other].compactMap { path -> [UInt64]? in
            var status = stat()
            guard unsafe lstat(PathText.path(path), &status) == 0 else { return nil }
            return [UInt64(status.st_dev), UInt64(status.st_ino)]
        }
        return files.count == 2 && files[0] == files[1]
    }
}

extension PosixDisk: BackupDisk {
    package func lock(_ path: String, isShared: Bool) throws(DirectoryLock.Failure) -> any Sendable
    {
        if isShared { return try DirectoryLock(sharing: path) }
        do {
            // NFS grants an exclusive lock only on a file that is open for writing.
            return try DirectoryLock(path: path)
        } catch .disk(let error) where error.code == EISDIR {
            return try DirectoryLock(existing: path)
        } catch {
            throw error
        }
    }
}
