import Glibc
import Platform

/// The system user of the packaged service.
///
/// Root can read every file, so `weed config` run as root checks this user's permissions too.
struct ServiceUser {
    let user: uid_t
    let group: gid_t

    /// Returns a warning for each file this user cannot read, ignoring ACLs and secondary groups.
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
