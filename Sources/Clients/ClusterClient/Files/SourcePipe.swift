import Bytes
import Glibc
import Platform
import Synchronization

/// Standard input, a pipe or a device that is being uploaded; every call may block.
final class SourcePipe: Sendable {
    private let path: String
    private let descriptor: CInt
    /// Remembers the end of input, because a terminal reports it only once and then blocks again.
    private let hasEnded = Atomic(false)

    private let patience: Patience

    init(_ path: String, _ patience: Patience) throws(ClusterError) {
        self.patience = patience
        let isInput = path == ChunkReader.standardInput
        let opened =
            isInput ? dup(STDIN_FILENO) : unsafe open(PathText.path(path), O_RDONLY | O_NONBLOCK)
        guard opened >= 0 else { throw .local(path, code: errno) }
        self.path = isInput ? "standard input" : path
        descriptor = opened
    }

    deinit { close(descriptor) }

    /// Reads `count` bytes, or fewer at the end.
    func read(_ count: Int) throws(ClusterError) -> ByteBuffer {
        var buffer = ByteBuffer()
        while buffer.readableBytes < count, !hasEnded.load(ordering: .relaxed) {
            guard !patience.isStopped else { throw .interrupted }
            var input = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
            guard unsafe poll(&input, 1, 100) > 0 else { continue }
            let wanted = min(count - buffer.readableBytes, SourceFile.pieceBytes)
            var code: CInt = 0
            let got = unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: wanted) {
                let got = unsafe Glibc.read(descriptor, $0.baseAddress, wanted)
                if got < 0 { code = errno }
                return max(0, got)
            }
            switch code {
            case 0: if got == 0 { hasEnded.store(true, ordering: .relaxed) }
            case EINTR, EAGAIN: continue
            default: throw .local(path, code: code)
            }
        }
        return buffer
    }
}
