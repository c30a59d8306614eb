import Glibc
import Platform

/// The process's limit on open file descriptors.
package enum OpenFiles {
    /// Raises the soft limit to the hard limit, as every connection and volume needs descriptors.
    package static func raiseLimit() {
        guard var limit else { return }
        limit.rlim_cur = limit.rlim_max
        _ = unsafe setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    }

    /// Returns a warning if the volumes leave too few descriptors for connections.
    ///
    /// `limit` overrides the process's actual limit.
    package static func shortage(volumes: Int, limit: Int? = nil) -> String? {
        let limit = limit ?? Shortage.descriptorLimit
        let left = max(0, limit - 2 * volumes)
        guard left < min(plenty, limit / 2) else { return nil }
        return
            "\(volumes) volumes use \(2 * volumes) of \(limit) file descriptors, leaving \(left) "
            + "for connections: raise the hard limit (ulimit -Hn, or LimitNOFILE= in systemd)"
    }

    /// The number of free descriptors that is considered sufficient.
    private static let plenty = 4096

    /// The hard limit, or `nil` if it cannot be read.
    package static var hardLimit: Int? { limit.map { Int(clamping: $0.rlim_max) } }

    private static var limit: rlimit? {
        var limit = rlimit()
        let result = unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        return result == 0 ? limit : nil
    }
}
