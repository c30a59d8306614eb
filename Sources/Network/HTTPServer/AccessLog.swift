import Glibc
public import Log
import Platform
import Synchronization

/// The file to which a process's HTTP servers write a line for each request.
///
/// No request waits for the file. Lines that it cannot take in time are dropped and counted.
public final class AccessLog: Sendable {
    /// The bytes that may wait for the file, which are about 25,000 lines.
    static let queueBytes = 4 << 20

    private let file: File
    private let queue: LogQueue

    /// Opens `path` for appending, or uses standard output if it is `-`.
    public init(path: String, logger: Logger) throws(AccessLogError) {
        let file = try File(path: path, logger: logger.countingRepeats())
        self.file = file
        queue = LogQueue(patience: .zero, capacity: AccessLog.queueBytes, output: file.write) { _ in
            file.logger.warning("the access log was too slow, so lines were dropped")
        }
    }

    /// The number of lines that were dropped, or whose write has failed.
    public var droppedLines: Int { file.droppedLines.load(ordering: .relaxed) }

    /// Continues in the file that now has the path, as after a rotation.
    public func reopen() { queue.submit(file.reopen) }

    /// Gives the remaining lines one second to be written.
    public func flush() { queue.flush(within: .seconds(1)) }

    func write(_ lines: [UInt8], count: Int) {
        if !queue.write(lines, count: count) { file.droppedLines.add(count, ordering: .relaxed) }
    }
}

/// The reason why an access log cannot be opened.
public struct AccessLogError: Error, CustomStringConvertible {
    /// The path and the system's reason.
    public let description: String
}

extension AccessLog {
    /// The open file, which only the queue's thread writes and reopens.
    private final class File: Sendable {
        let logger: Logger
        let droppedLines = Atomic(0)
        private let path: String
        private let descriptor: Atomic<CInt>
        /// Whether a failed write has left a part of a line.
        private let isTorn = Atomic(false)

        init(path: String, logger: Logger) throws(AccessLogError) {
            self.path = path
            self.logger = logger
            descriptor = Atomic(try File.open(path))
        }

        deinit { close(descriptor.load(ordering: .relaxed)) }

        private static func open(_ path: String) throws(AccessLogError) -> CInt {
            // A pipe without a reader would block the open. The paths hold file ids, which are secrets.
            let flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK
            let descriptor =
                path == "-"
                ? fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0)
                : unsafe Glibc.open(PathText.path(path), flags, 0o640)
            guard descriptor < 0 else { return descriptor }
            throw AccessLogError(description: "cannot open \(path): \(reason(errno))")
        }

        private static func reason(_ code: CInt) -> String {
            unsafe String(cString: strerror(code))
        }

        @Sendable func reopen() {
            do {
                close(descriptor.exchange(try File.open(path), ordering: .relaxed))
            } catch {
                logger.error("the access log stays in its previous file: \(error)")
            }
        }

        @Sendable func write(_ lines: [UInt8]) {
            let newline = UInt8(ascii: "\n")
            let bytes = isTorn.load(ordering: .relaxed) ? [newline] + lines : lines
            var written = 0
            var code = CInt?.none
            while written < bytes.count, code == nil {
                // A pipe keeps a write of whole lines together only up to this size. The server's
                // own log may share the pipe.
                let piece = bytes[written...].prefix(Int(PIPE_BUF))
                let end = piece.lastIndex(of: newline).map { $0 + 1 } ?? piece.endIndex
                code = unsafe Descriptor.writeAll(
                    bytes.span.bytes.extracting(first: end),
                    to: descriptor.load(ordering: .relaxed),
                    from: &written)
            }
            if written > 0 { isTorn.store(bytes[written - 1] != newline, ordering: .relaxed) }
            guard let code else { return }
            let unwritten = lines.suffix(bytes.count - written)
            droppedLines.add(unwritten.count { $0 == newline }, ordering: .relaxed)
            logger.warning("cannot write the access log \(path): \(File.reason(code))")
        }
    }
}
