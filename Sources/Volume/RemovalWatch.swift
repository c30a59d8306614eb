import Bytes
import Glibc

/// Learns from inotify which files are removed from a directory, or renamed.
final class RemovalWatch: Sendable {
    private let descriptor: CInt

    /// Starts watching, which may block; returns `nil` if the system allows no further watch.
    init?(_ directory: String) {
        let opened = inotify_init1(O_NONBLOCK | O_CLOEXEC)
        guard opened >= 0 else { return nil }
        guard unsafe inotify_add_watch(opened, directory, UInt32(IN_DELETE | IN_MOVED_FROM)) >= 0
        else {
            close(opened)
            return nil
        }
        descriptor = opened
    }

    deinit { close(descriptor) }

    /// Returns the names that went away since the last call, or `nil` if the kernel dropped some.
    func takeNames() -> Set<String>? {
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
