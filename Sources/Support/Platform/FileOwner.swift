import CPosix
import Glibc

/// Owner, group and permissions of a file, including its POSIX ACL.
///
/// Keeps files usable by a service when root runs a command in the service's directory.
package struct FileOwner: Sendable, Equatable {
    package let user: UInt32
    private let group: UInt32
    private let mode: UInt32
    /// The ACL in the kernel's encoding; it is empty if the mode says everything.
    private let acl: [UInt8]

    private static let aclAttribute = "system.posix_acl_access"
    /// The largest extended attribute that Linux stores.
    private static let aclLimit = 65_536

    /// Reads the ownership of `path`; returns `nil` if the file does not exist.
    package init?(of path: String) {
        guard let status = FileOwner.status(path) else { return nil }
        user = status.st_uid
        group = status.st_gid
        mode = status.st_mode & 0o777
        acl = unsafe withUnsafeTemporaryAllocation(of: UInt8.self, capacity: Self.aclLimit) {
            let count = unsafe getxattr(
                PathText.path(path), Self.aclAttribute, $0.baseAddress, $0.count)
            return unsafe Array($0.prefix(max(count, 0)))
        }
    }

    /// Whether this process can create files with this owner.
    package var isAssignable: Bool { geteuid() == 0 || geteuid() == user }

    /// Applies the owner and permissions to a file or directory that this process owns, ignoring failures.
    ///
    /// The owner always gets read and write access. Links are skipped, because the directory's
    /// owner could point them at any file.
    package func give(_ path: String) {
        let flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC
        let descriptor = unsafe open(PathText.path(path), flags)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0, status.st_uid == geteuid() else { return }
        let isDirectory = status.st_mode & S_IFMT == S_IFDIR
        guard isDirectory || status.st_nlink == 1 else { return }
        try? changeOwner(of: descriptor, path)
        // A new file keeps the ACL that it has inherited, unless its model has one.
        guard let mode = acl.isEmpty ? mode : try? applyACL(to: descriptor, path) else { return }
        _ = fchmod(descriptor, isDirectory ? mode | 0o700 : mode & 0o666 | 0o600)
    }

    /// Runs `body`, with this owner as the effective user and group if possible.
    ///
    /// The switch happens only if the process runs as root and the owner can write to `directory`.
    /// It affects all threads. Everything that `body` creates then belongs to the owner, even if
    /// the process is killed.
    package func impersonating<Value>(
        in directory: String, _ body: () throws -> Value
    ) rethrows -> Value {
        guard geteuid() == 0, user != 0 else { return try body() }
        let ownGroup = getegid()
        func revert() {
            precondition(seteuid(0) == 0 && setegid(ownGroup) == 0, "the real user is root")
        }
        defer { revert() }
        let canWrite =
            setegid(group) == 0 && seteuid(user) == 0
            && (unsafe faccessat(AT_FDCWD, PathText.path(directory), W_OK | X_OK, AT_EACCESS)) == 0
        if !canWrite { revert() }
        return try body()
    }

    /// Whether the file at `path` is in `directory`, however either is spelled.
    package static func isEntry(_ path: String, of directory: String) -> Bool {
        let name = Substring(path.utf8.split(separator: UInt8(ascii: "/")).last ?? path.utf8[...])
        guard let one = status(path), let other = status("\(directory)/\(name)") else {
            return false
        }
        return one.st_dev == other.st_dev && one.st_ino == other.st_ino
    }

    private static func status(_ path: String) -> stat? {
        var status = stat()
        return unsafe stat(PathText.path(path), &status) == 0 ? status : nil
    }
}

extension FileOwner {
    /// Gives the file at `path` the owner, group, mode and ACL of `source`; does nothing if either is missing.
    ///
    /// An unprivileged process still applies the mode, and the group if it belongs to that group.
    /// File systems without owners or modes are tolerated.
    package static func copy(from source: String, to path: String) throws(DiskError) {
        guard let wanted = FileOwner(of: source) else { return }
        // Do not follow links, because the directory may belong to another user.
        let descriptor = retrying { unsafe open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC) }
        guard descriptor >= 0 else {
            if errno == ENOENT { return }
            throw DiskError(call: "open", path: path, code: errno)
        }
        defer { close(descriptor) }
        var found = stat()
        try check(unsafe fstat(descriptor, &found), "fstat", path)
        if found.st_uid != wanted.user || found.st_gid != wanted.group {
            try wanted.changeOwner(of: descriptor, path)
        }
        try wanted.applyPermissions(to: descriptor, path)
    }

    /// Gives an open file this ACL, and the bits of this mode that are in `mask`.
    package func applyPermissions(to descriptor: CInt, _ path: String, mask: UInt32 = 0o777)
        throws(DiskError)
    {
        let mode = try applyACL(to: descriptor, path) & mask
        var found = stat()
        try Self.check(unsafe fstat(descriptor, &found), "fstat", path)
        if found.st_mode & 0o777 != mode {
            try Self.check(fchmod(descriptor, mode), "fchmod", path)
        }
    }

    /// Replaces the ACL that a file has inherited from its directory, and returns the mode to set.
    private func applyACL(to descriptor: CInt, _ path: String) throws(DiskError) -> UInt32 {
        guard !acl.isEmpty else {
            // Most files have no ACL, and asking spares the file system a write.
            if unsafe fgetxattr(descriptor, Self.aclAttribute, nil, 0) > 0 {
                let result = unsafe fremovexattr(descriptor, Self.aclAttribute)
                try Self.check(result, "fremovexattr", path)
            }
            return mode
        }
        let result = unsafe fsetxattr(descriptor, Self.aclAttribute, acl, acl.count, 0)
        try Self.check(result, "fsetxattr", path)
        // With an ACL, the group's bits are its mask. Without it, they would widen the group's rights.
        return result == 0 ? mode : mode & ~0o070
    }

    /// Sets the user and group of an open file, or only the group if that is all that is permitted.
    private func changeOwner(of descriptor: CInt, _ path: String) throws(DiskError) {
        let result = fchown(descriptor, user, group)
        try FileOwner.check(result, "fchown", path)
        if result != 0 { try FileOwner.check(fchown(descriptor, .max, group), "fchown", path) }
    }

    /// Throws if a call failed for a reason other than missing privilege or file system support.
    private static func check(_ result: CInt, _ call: String, _ path: String) throws(DiskError) {
        guard result != 0, ![EPERM, EINVAL, EOPNOTSUPP, ENOSYS].contains(errno) else { return }
        throw DiskError(call: call, path: path, code: errno)
    }
}
