import Bytes
import Glibc

/// Learns from inotify which files are removed from a directory, or renamed.
final class RemovalWatch: Sendable {
    /// The reason why a directory cannot be watched.
    struct Failure: Error, CustomStringConvertible {
        let directory: String
        let code: CInt

        var description: String {
            let cause =
                switch code {
                case EMFILE: "raise the sysctl fs.inotify.max_user_instances, or ulimit -n"
                case ENOSPC: "raise the sysctl fs.inotify.max_user_watches"
                default: unsafe String(cString: strerror(code))
                }
            return "cannot watch \(directory), so a removed data file is noticed later: \(cause)"
        }
    }

    private let descriptor: CInt
    private let directory: String
    private let identity: [UInt]

    /// Starts watching, which may block.
    init(_ directory: String) throws(Failure) {
        let identity = RemovalWatch.identity(of: directory)
        let opened = inotify_init1(O_NONBLOCK | O_CLOEXEC)
        guard opened >= 0 else { throw Failure(directory: directory, code: errno) }
        guard unsafe inotify_add_watch(opened, directory, UInt32(IN_DELETE | IN_MOVED_FROM)) >= 0
        else {
            defer { close(opened) }
            throw Failure(directory: directory, code: errno)
        }
        descriptor = opened
        self.directory = directory
        self.identity = identity
    }

    deinit { close(descriptor) }

    /// Returns the device and inode of a path, or nothing if it does not exist.
    private static func identity(of path: String) -> [UInt] {
        var status = stat()
        return unsafe stat(path, &status) == 0 ? [status.st_dev, status.st_ino] : []
    }

    /// Returns the names that went away since the last call; may block.
    ///
    /// Returns `nil` if the kernel dropped events, or if the path now leads to another directory.
    func takeNames() -> Set<String>? {
        guard RemovalWatch.identity(of: directory) == identity else { return nil }
        var names: Set<String>? = []
        var events = ByteBuffer()
        repeat {
            events.clear()
            unsafe events.writeWithUnsafeMutableBytes(minimumWritableBytes: 16 << 10) {
                max(0, unsafe read(descriptor, $0.baseAddress, $0.count))
            }
            // An event has four numbers (watch, mask, cookie, length), then a name padded with zeros.
            while let (_, mask, _, length) = events.readMultipleIntegers(
                endianness: .little, as: (UInt32, UInt32, UInt32, UInt32).self),
                let name = events.readBytes(length: Int(length))
            {
                if mask & UInt32(IN_Q_OVERFLOW) != 0 { names = nil }
                names?.insert(String(decoding: name.prefix { $0 != 0 }, as: UTF8.self))
            }
        } while events.writerIndex > 0
        return names
    }
}
