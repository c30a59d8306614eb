internal import Glibc
internal import Platform

/// A private directory for temporary files, which is removed with the object.
package final class ScratchDirectory: Sendable {
    package let path: String

    package init() throws(NeedleError) { path = try ScratchDirectory.make() }

    deinit { try? PosixDisk().remove(path) }

    /// Creates a directory in `TMPDIR`, or else in the first usual place that is writable.
    ///
    /// `/var/tmp` comes before `/tmp`, which is often memory.
    static func make() throws(NeedleError) -> String {
        let chosen = unsafe getenv("TMPDIR").map { unsafe String(cString: $0) }
        let bases = [chosen, "/var/tmp", "/tmp", "/dev/shm"].compactMap(\.self).filter {
            !$0.isEmpty
        }
        for base in bases {
            let path = "\(base)/weed-index-\(hex(UInt64.random(in: .min ... .max)))"
            if unsafe mkdir(path, 0o700) == 0 { return path }
        }
        throw .io(
            "cannot create a temporary directory in \(bases.joined(separator: ", ")); set TMPDIR")
    }
}
