import Glibc
import Platform

/// Names the set of addresses that this process has, which is its network namespace.
enum NetworkIdentity {
    /// A name that processes share if they share their addresses; empty if the system does not tell.
    ///
    /// It changes with each boot, so it must not be stored.
    static let current: String = {
        var status = stat()
        guard TrustedClock.bootID != 0, unsafe stat("/proc/self/ns/net", &status) == 0 else {
            return ""
        }
        return "\(TrustedClock.bootID)/\(status.st_ino)"
    }()
}
