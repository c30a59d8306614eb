internal import Glibc
package import Platform

/// A private temporary directory that is removed when this object is released.
///
/// It is locked while it is in use, so the next process can remove one that a killed process has left.
package final class ScratchDirectory: Sendable {
    private static let prefix = "weed-scratch-"
    /// Removes the directories that killed processes left behind.
    ///
    /// Runs once per process.
    private static let sweep: Void = {
        for base in bases {
            for name in (try? PosixDisk().list(base, prefix: prefix)) ?? [] {
                var status = stat()
                let path = "\(base)/\(name)"
                // Another user could have put a link there.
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

    package init() throws(NeedleError) {
        ScratchDirectory.sweep
        var (path, lock) = ("", DirectoryLock?.none)
        // The sweep of another process can take a directory before it is locked.
        for _ in 0..<3 where lock == nil || !PosixDisk().exists(path) {
            try? PosixDisk().remove(path)
            path = try ScratchDirectory.make(prefix: ScratchDirectory.prefix)
            lock = try? DirectoryLock(existing: path)
        }
        (self.path, self.lock) = (path, lock)
        registration = TemporaryFiles.register { [path] in try? PosixDisk().remove(path) }
    }

    deinit {
        try? PosixDisk().remove(path)
        TemporaryFiles.forget(registration)
    }

    /// A temporary file without a name.
    package static func namelessFile() throws -> any DiskFile {
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        return try PosixDisk().openNameless(in: scratch.path)
    }

    /// The candidate parent directories in order.
    ///
    /// `/var/tmp` precedes `/tmp`, which is often in memory.
    private static var bases: [String] {
        let chosen = unsafe getenv("TMPDIR").map { unsafe String(cString: $0) }
        return [chosen, "/var/tmp", "/tmp", "/dev/shm"].compactMap(\.self).filter { !$0.isEmpty }
    }

    /// Creates a directory in the first writable candidate of `bases`.
    ///
    /// The caller must remove it.
    static func make(prefix: String = "weed-index-") throws(NeedleError) -> String {
        for base in bases {
            let path = "\(base)/\(prefix)\(hex(UInt64.random(in: .min ... .max)))"
            if unsafe mkdir(path, 0o700) == 0 { return path }
        }
        throw .io(
            "cannot create a temporary directory in \(bases.joined(separator: ", ")); set TMPDIR")
    }
}
