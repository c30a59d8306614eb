import Glibc
package import Model
import Platform

/// Tells `weed key` on the same machine that a gateway uses a key file, and where its masters are.
///
/// The gateway binds abstract Unix sockets, whose names are the whole message. That needs no writable
/// directory, and the kernel removes the names when the process ends in any way.
package final class KeyFileUse: Sendable {
    /// A running gateway that uses the file.
    package struct User: Sendable {
        /// The number by which the leader knows the process.
        package let instance: UInt64
        package let port: Int
        /// The masters, except for those whose addresses are too long for a socket's name.
        package var masters: [PeerAddress] = []
    }

    /// The most bytes of an abstract socket's name.
    private static let nameLimit = 107
    /// The most bytes that are read of the kernel's list of sockets.
    private static let listLimit = 64 << 20

    private let descriptors: [CInt]

    /// Announces a gateway for as long as this object lives; a failure only leaves it unannounced.
    package init(of path: String, instance: UInt64, port: Int, masters: [String]) {
        let own = Self.prefix(for: path).map { "\($0)\(String(instance, radix: 36))/\(port)/" }
        descriptors = ([""] + masters).compactMap { master in own.flatMap { Self.bind($0 + master) }
        }
    }

    deinit { for descriptor in descriptors { close(descriptor) } }

    /// Returns the gateways in this network namespace that use a key file.
    package static func users(of path: String) -> [User] {
        guard let prefix = prefix(for: path),
            let list = try? StreamedFile.read("/proc/net/unix", limit: listLimit).bytes
        else { return [] }
        var users: [UInt64: User] = [:]
        for line in list.split(separator: UInt8(ascii: "\n")) {
            guard let start = line.firstRange(of: " @\(prefix)".utf8)?.upperBound else { continue }
            let parts = String(decoding: line[start...], as: UTF8.self)
                .split(separator: "/" as Character, omittingEmptySubsequences: false)
            guard parts.count == 3, let instance = UInt64(parts[0], radix: 36),
                let port = Int(parts[1])
            else { continue }
            users[instance, default: User(instance: instance, port: port)].masters +=
                [PeerAddress(String(parts[2]))].compactMap(\.self)
        }
        return users.values.sorted { $0.port < $1.port }
    }

    /// Names a file by its directory's inode, because each edit gives the file itself another.
    private static func prefix(for path: String) -> String? {
        guard let resolved = unsafe realpath(path, nil) else { return nil }
        defer { unsafe free(resolved) }
        let file = unsafe String(cString: resolved)
        var status = stat()
        guard let slash = file.utf8.lastIndex(of: UInt8(ascii: "/")),
            unsafe stat(String(file[..<slash]) + "/", &status) == 0
        else { return nil }
        return "weed-s3/\(KeyMark.of(name: "\(status.st_dev) \(status.st_ino)\(file[slash...])"))/"
    }

    private static func bind(_ name: String) -> CInt? {
        guard name.utf8.count <= nameLimit else { return nil }
        let descriptor = socket(AF_UNIX, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return nil }
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        unsafe withUnsafeMutableBytes(of: &address.sun_path) {
            unsafe $0.copyBytes(from: [0] + Array(name.utf8))
        }
        let length = socklen_t(MemoryLayout<sa_family_t>.size + 1 + name.utf8.count)
        let result = unsafe withUnsafeBytes(of: &address) {
            unsafe Glibc.bind(
                descriptor, $0.assumingMemoryBound(to: sockaddr.self).baseAddress, length)
        }
        guard result != 0 else { return descriptor }
        close(descriptor)
        return nil
    }
}
