import Glibc
package import Platform

/// A private temporary directory that is removed when this object is released.
///
/// The directory is locked while in use, so an unlocked one was left by a killed process.
package final class ScratchDirectory: Sendable {
    private static let prefix = "weed-scratch-"
    /// Removes the directories that killed processes left behind, once per process.
    private static let sweep: Void = {
        for base in bases {
            for name in (try? PosixDisk().list(base, prefix: prefix)) ?? [] {
                var status = stat()
                let path = "\(base)/\(name)"
                // Accept only this user's real directories, as another user could plant a symlink.
                guard unsafe lstat(path, &status) == 0, status.st_uid == geteuid(),
                    status.st_mode & S_IFMT == S_IFDIR,
                    let lock = try? DirectoryLock(existing: path)
                else { continue }
                withExtendedLifetime(lock) { try? PosixDisk().remove(path) }
            }
        }
    }()

    package let path: String
    private let lock: DirectoryLock?
    private let registration: Int

    /// Creates the directory on a file system that has at least `freeBytes` available.
    package init(freeBytes: UInt64 = 0) throws(NeedleError) {
        ScratchDirectory.sweep
        var path = ""
        var lock = DirectoryLock?.none
        // Retry, because another process's `sweep` can remove the directory before it is locked.
        for _ in 0..<3 where lock == nil || !PosixDisk().exists(path) {
            try? PosixDisk().remove(path)
            path = try ScratchDirectory.make(prefix: ScratchDirectory.prefix, freeBytes: freeBytes)
            lock = try? DirectoryLock(existing: path)
        }
        self.path = path
        self.lock = lock
        registration = TemporaryFiles.register { [path] in try? PosixDisk().remove(path) }
    }

    deinit {
        try? PosixDisk().remove(path)
        TemporaryFiles.forget(registration)
    }

    package static func namelessFile() throws -> any DiskFile {
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        return try PosixDisk().openNameless(in: scratch.path)
    }

    /// The candidate parent directories; `/var/tmp` precedes `/tmp`, which is often in memory.
    private static var bases: [String] {
        let chosen = unsafe getenv("TMPDIR").map { unsafe String(cString: $0) }
        return [chosen, "/var/tmp", "/tmp", "/dev/shm"].compactMap(\.self).filter { !$0.isEmpty }
    }

    /// Creates a directory, which the caller must remove, in the first writable one of `bases`.
    static func make(prefix: String = "weed-index-", freeBytes: UInt64 = 0) throws(NeedleError)
        -> String
    {
        for base in bases where ((try? PosixDisk().space(at: base).available) ?? 0) >= freeBytes {
            let path = "\(base)/\(prefix)\(hex(UInt64.random(in: .min ... .max)))"
            if unsafe mkdir(path, 0o700) == 0 { return path }
        }
        throw .io(
            "cannot create a temporary directory in \(bases.joined(separator: ", ")); set TMPDIR")
    }
}
