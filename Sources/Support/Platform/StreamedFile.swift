import Glibc

/// Reads files that report no length, such as pipes and those in `/proc`.
package enum StreamedFile {
    /// Reads a file to its end; throws if it has more than `limit` bytes.
    package static func read(_ path: String, limit: Int) throws(DiskError) -> (
        bytes: [UInt8], isRegular: Bool
    ) {
        let descriptor = unsafe open(PathText.path(path), O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw DiskError(call: "open", path: path, code: errno) }
        defer { close(descriptor) }
        var bytes: [UInt8] = []
        var piece = [UInt8](repeating: 0, count: 16 << 10)
        while true {
            let count = unsafe Glibc.read(descriptor, &piece, 16 << 10)
            if count == 0 { break }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw DiskError(call: "read", path: path, code: errno) }
            bytes += piece.prefix(count)
            guard bytes.count <= limit else {
                throw DiskError(call: "read", path: path, code: EFBIG)
            }
        }
        var status = stat()
        return (bytes, unsafe fstat(descriptor, &status) != 0 || status.st_mode & S_IFMT == S_IFREG)
    }

    /// Returns the text of one of the system's files, or `nil` if it is unreadable or exceeds 16 MiB.
    package static func text(_ path: String) -> String? {
        (try? read(path, limit: 16 << 20)).map { String(decoding: $0.bytes, as: UTF8.self) }
    }
}
