import Glibc

/// The owner, group and mode of files that replace others.
package enum FileOwnership {
    /// Gives the file at `path` the owner, group and mode of `original`; does nothing if either is missing.
    ///
    /// A process that may not give files away keeps at least the group, if it is a member, and the mode. A file
    /// system without owners or modes is no error.
    package static func copy(from original: String, to path: String) throws(DiskError) {
        var (wanted, found) = (stat(), stat())
        guard unsafe stat(original, &wanted) == 0 else { return }
        // the directory may belong to another user, who could put a link there
        let descriptor = retrying { unsafe open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC) }
        guard descriptor >= 0 else {
            if errno == ENOENT { return }
            throw DiskError(call: "open", path: path, code: errno)
        }
        defer { close(descriptor) }
        func check(_ result: CInt, _ call: String) throws(DiskError) {
            guard result != 0, ![EPERM, EINVAL, EOPNOTSUPP, ENOSYS].contains(errno) else { return }
            throw DiskError(call: call, path: path, code: errno)
        }
        try check(unsafe fstat(descriptor, &found), "fstat")
        if found.st_uid != wanted.st_uid || found.st_gid != wanted.st_gid,
            fchown(descriptor, wanted.st_uid, wanted.st_gid) != 0
        {
            try check(-1, "fchown")
            try check(fchown(descriptor, .max, wanted.st_gid), "fchown")
        }
        if found.st_mode & 0o777 != wanted.st_mode & 0o777 {
            try check(fchmod(descriptor, wanted.st_mode & 0o777), "fchmod")
        }
    }
}
