internal import Glibc
internal import Platform

/// Buffered standard output whose write errors are not lost.
struct StandardOutput {
    /// Bytes that are gathered before they are written.
    private static let capacity = 64 << 10

    private var buffer: [UInt8] = []
    private var failure: CInt?

    /// From here on a closed pipe is an error of `write` and no signal.
    init() { signal(SIGPIPE, SIG_IGN) }

    /// False once a write has failed or the reader has gone.
    var isOpen: Bool { failure == nil }

    mutating func line(_ text: String) {
        buffer.append(contentsOf: PathText.shown(text).utf8)
        buffer.append(UInt8(ascii: "\n"))
        if buffer.count >= StandardOutput.capacity { flush() }
    }

    mutating func flush() {
        defer { buffer.removeAll(keepingCapacity: true) }
        var rest = buffer[...]
        while !rest.isEmpty, failure == nil {
            let count = unsafe rest.withUnsafeBytes { bytes in
                unsafe Glibc.write(STDOUT_FILENO, bytes.baseAddress, bytes.count)
            }
            if count >= 0 {
                rest = rest.dropFirst(count)
            } else if errno == EAGAIN {
                var output = pollfd(fd: STDOUT_FILENO, events: Int16(POLLOUT), revents: 0)
                _ = unsafe poll(&output, 1, -1)
            } else if errno != EINTR {
                failure = errno
            }
        }
    }

    /// Writes the rest; throws if output was lost, except to a reader that stopped early, as `head` does.
    mutating func finish() throws(CommandFailure) {
        flush()
        guard let failure, failure != EPIPE else { return }
        let reason = unsafe String(cString: strerror(failure))
        throw CommandFailure("cannot write to standard output: \(reason)")
    }
}
