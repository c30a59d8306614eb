import ClusterClient
import Glibc
import Platform

/// Buffered standard output, for long listings.
package struct StandardOutput {
    /// The buffer size at which output is flushed.
    private static let capacity = 64 << 10

    private var buffer: [UInt8] = []
    private var failure: CInt?

    /// Whether all writes have succeeded; a closed pipe also makes this false.
    package var isOpen: Bool { failure == nil }

    package init() {}

    package mutating func line(_ text: String) {
        buffer.append(contentsOf: PathText.shown(text).utf8)
        buffer.append(UInt8(ascii: "\n"))
        if buffer.count >= StandardOutput.capacity { flush() }
    }

    package mutating func flush() {
        if failure == nil, !buffer.isEmpty { failure = Terminal.write(buffer, to: STDOUT_FILENO) }
        buffer.removeAll(keepingCapacity: true)
    }

    /// Flushes, and throws if a write failed, unless the reader closed the pipe, as `head` does.
    package mutating func finish() throws(CommandFailure) {
        flush()
        if let failure, failure != EPIPE { throw CommandFailure(outputError: failure) }
    }
}
