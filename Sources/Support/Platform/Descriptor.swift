import CPosix
import Glibc

/// Operations on a file descriptor that may be a pipe, a terminal or a file.
package enum Descriptor {
    /// Syncs the descriptor's whole file system with `syncfs(2)`; on failure, returns `false` and
    /// sets `errno`.
    package static func syncFileSystem(of descriptor: CInt) -> Bool { weed_syncfs(descriptor) == 0 }

    /// Writes all bytes, even to a non-blocking descriptor; returns `errno` on failure.
    package static func writeAll(_ bytes: [UInt8], to descriptor: CInt) -> CInt? {
        unsafe writeAll(bytes.span.bytes, to: descriptor)
    }

    package static func writeAll(_ bytes: RawSpan, to descriptor: CInt) -> CInt? {
        var written = 0
        return writeAll(bytes, to: descriptor, from: &written)
    }

    /// Writes the bytes from `written` on, and advances it, so that it tells how far a failure got.
    package static func writeAll(_ bytes: RawSpan, to descriptor: CInt, from written: inout Int)
        -> CInt?
    {
        while written < bytes.byteCount {
            let count = unsafe bytes.withUnsafeBytes {
                unsafe Glibc.write(
                    descriptor, $0.baseAddress?.advanced(by: written), $0.count - written)
            }
            if count >= 0 {
                written += count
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
