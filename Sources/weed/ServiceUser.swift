internal import Glibc
internal import Platform

/// The user that runs the packaged service, whose permissions a check by root would otherwise miss.
struct ServiceUser {
    let user: uid_t
    let group: gid_t

    /// Returns a warning for each file whose mode denies this user; other groups and ACLs are not read.
    func warnings(about paths: [String]) -> [String] {
        Set(paths).sorted().compactMap { path in
            var status = stat()
            guard unsafe stat(PathText.path(path), &status) == 0 else { return nil }
            let bit = status.st_uid == user ? S_IRUSR : status.st_gid == group ? S_IRGRP : S_IROTH
            guard status.st_mode & bit == 0 else { return nil }
            return
                "the service's user weed may not be able to read \(path): make that user its owner"
        }
    }
}

extension ServiceUser {
    /// Finds the user `weed`; `nil` if it does not exist, or this process does not run as root.
    init?() {
        guard geteuid() == 0, let entry = unsafe getpwnam("weed") else { return nil }
        unsafe self.init(user: entry.pointee.pw_uid, group: entry.pointee.pw_gid)
    }
}
