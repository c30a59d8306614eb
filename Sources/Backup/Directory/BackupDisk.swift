package import Platform

/// The file system of a backup directory; every change to the directory goes through it.
package protocol BackupDisk: Disk {
    /// Creates a folder and its parents, durably.
    func makeDirectories(_ path: String) throws(DiskError)
    /// Creates a hard link.
    func link(_ path: String, to newPath: String) throws(DiskError)
    /// Locks an existing file or folder for as long as the result lives.
    func lock(_ path: String, isShared: Bool) throws(DirectoryLock.Failure) -> any Sendable
}

extension PosixDisk: BackupDisk {
    package func lock(_ path: String, isShared: Bool) throws(DirectoryLock.Failure) -> any Sendable
    {
        isShared ? try DirectoryLock(sharing: path) : try DirectoryLock(existing: path)
    }
}
