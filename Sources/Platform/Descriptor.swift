internal import CPosix
internal import Glibc

/// Operations on a file descriptor that may be a pipe, a terminal or a file.
package enum Descriptor {
    /// `syncfs(2)`; sets `errno` if it fails.
    package static func syncFileSystem(of descriptor: CInt) -> Bool { weed_syncfs(descriptor) == 0 }

    /// Writes all bytes, even to a non-blocking descriptor; returns `errno` on failure.
    package static func writeAll(_ bytes: [UInt8], to descriptor: CInt) -> CInt? {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = unsafe rest.withUnsafeBytes { bytes in
                unsafe Glibc.write(descriptor, bytes.baseAddress, bytes.count)
            }
            if count >= 0 {
                rest = rest.dropFirst(count)
            } else if errno == EAGAIN {
                var stream = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
                _ = unsafe poll(&stream, 1, -1)
            } else if errno != EINTR {
                return errno
            }
        }
        return nil
    }
}
