import Glibc
import Platform

/// The file in which a data directory records the separate index directory of its server.
///
/// A copy of the data directory names the indexes of the original, so they may only be read.
enum IndexLocation {
    private static let name = "index.location"

    /// Returns the recorded index directory, or `nil` if no server has used a separate one.
    static func read(in directory: String) throws(DiskError) -> String? {
        let path = "\(directory)/\(name)"
        guard PosixDisk().exists(path) else { return nil }
        return PathText.text(try PosixDisk().readFile(path, limit: Int(PATH_MAX)))
    }

    /// Durably records `indexDirectory`, unless that is the data directory or already recorded.
    static func write(_ indexDirectory: String, in directory: String) throws(DiskError) {
        let path = try absolute(indexDirectory)
        guard try path != absolute(directory), path != (try? read(in: directory)) else { return }
        try PosixDisk().replaceFile(
            "\(directory)/\(name)", in: directory, with: PathText.bytes(path))
    }

    private static func absolute(_ path: String) throws(DiskError) -> String {
        var resolved = [CChar](repeating: 0, count: Int(PATH_MAX))
        guard unsafe realpath(PathText.path(path), &resolved) != nil else {
            throw DiskError(call: "realpath", path: path, code: errno)
        }
        return PathText.text(resolved.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) })
    }
}
