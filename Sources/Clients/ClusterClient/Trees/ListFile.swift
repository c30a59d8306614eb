import Glibc
import Platform
import Locks

/// The list in which an upload records a tree, and from which a download restores it.
final class ListFile: Sendable {
    /// Reads the entries from the start; only one cursor may be in use at a time.
    struct Cursor {
        fileprivate var lines: LineReader

        /// Returns the next entry with its line number, or `nil` at the end.
        mutating func next(onlyDirectories: Bool = false) throws(ClusterError) -> (
            entry: ListEntry, line: Int
        )? {
            while let line = try lines.next() {
                if onlyDirectories, ListEntry.firstField(of: line)?.field != "dir" { continue }
                do {
                    if let entry = try ListEntry.parse(line) { return (entry, lines.number) }
                } catch {
                    let advice =
                        lines.isTerminated
                        ? "" : "; if a crash has cut this last line short, delete it"
                    throw lines.failure(error.reason + advice)
                }
            }
            return nil
        }
    }

    private static let syncInterval = Duration.seconds(1)

    let path: String
    private let descriptor: CInt
    private let identity: (device: dev_t, inode: ino_t)
    private let state = Mutex((encoding: LineReader.Encoding.utf8, synced: ContinuousClock.now))

    /// Opens the list; for an upload, it is created if necessary, and locked.
    init(_ path: String, isWritable: Bool) throws(ClusterError) {
        // The list is private, because anyone who can read the ids can read the files, whatever
        // their modes.
        let flags = (isWritable ? O_RDWR | O_CREAT | O_APPEND : O_RDONLY) | O_CLOEXEC | O_NONBLOCK
        let descriptor = unsafe open(PathText.path(path), flags, 0o600)
        guard descriptor >= 0 else { throw .local(path, code: errno) }
        var status = stat()
        _ = unsafe fstat(descriptor, &status)
        self.path = path
        self.descriptor = descriptor
        identity = (status.st_dev, status.st_ino)
        guard status.st_mode & S_IFMT == S_IFREG else {
            throw .local(path: path, why: "a list must be a regular file")
        }
        guard
            flock(descriptor, (isWritable ? LOCK_EX : LOCK_SH) | LOCK_NB) == 0
                || errno != EWOULDBLOCK
        else {
            throw .local(
                path: path, why: "another upload or download is using this list; wait for it to end"
            )
        }
    }

    deinit { close(descriptor) }

    func isSameFile(as status: stat) -> Bool { identity == (status.st_dev, status.st_ino) }

    func makeCursor() throws(ClusterError) -> Cursor {
        lseek(descriptor, 0, SEEK_SET)
        return Cursor(lines: try LineReader(descriptor, named: path))
    }

    /// Parses and indexes every line.
    ///
    /// With `prepares`, it also adds a missing header or line end, so that ``append(_:)`` can
    /// follow.
    func readIndex(prepares: Bool = false) throws(ClusterError) -> ListIndex {
        var cursor = try makeCursor()
        let index = try ListIndex { () throws(ClusterError) in try cursor.next() }
        state.withLock { [encoding = cursor.lines.encoding] in $0.encoding = encoding }
        if prepares, cursor.lines.number == 0 { try append(line: ListEntry.header) }
        if prepares, !cursor.lines.isTerminated { try append(line: "") }
        return index
    }

    /// Writes a line without buffering, so that it survives if the process is killed.
    func append(_ entry: ListEntry) throws(ClusterError) { try append(line: entry.line) }

    private func append(line: String) throws(ClusterError) {
        let isSyncDue = try state.withLock { state throws(ClusterError) in
            let end = lseek(descriptor, 0, SEEK_END)
            if let code = Descriptor.writeAll(state.encoding.bytes(of: line + "\n"), to: descriptor)
            {
                // A partial line is removed, or it would be joined to the next one.
                _ = ftruncate(descriptor, end)
                throw .local(path, code: code)
            }
            guard .now - state.synced >= Self.syncInterval else { return false }
            state.synced = .now
            return true
        }
        if isSyncDue { try sync() }
    }

    /// Makes the lines durable, and throws if the list's path no longer leads to this file.
    func sync() throws(ClusterError) {
        guard fsync(descriptor) == 0 else { throw .local(path, code: errno) }
        var status = stat()
        guard unsafe stat(PathText.path(path), &status) == 0, isSameFile(as: status) else {
            throw .local(
                path: path, why: "the list was moved or replaced during the upload, as editors do")
        }
    }
}
