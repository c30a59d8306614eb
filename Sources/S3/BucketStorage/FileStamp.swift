import Glibc
import Platform

/// What shows that a file has been neither replaced nor changed.
struct FileStamp: Equatable {
    private let device: dev_t
    private let inode: ino_t
    private let size: off_t
    /// The time of the last change, which unlike that of the last modification no program can set.
    private let changed: Duration

    /// Returns `nil` if the file is missing or cannot be reached; blocks.
    init?(of path: String) {
        var status = stat()
        guard unsafe stat(PathText.path(path), &status) == 0 else { return nil }
        device = status.st_dev
        inode = status.st_ino
        size = status.st_size
        changed = .seconds(status.st_ctim.tv_sec) + .nanoseconds(status.st_ctim.tv_nsec)
    }

    func isSameFile(as other: FileStamp?) -> Bool {
        device == other?.device && inode == other?.inode
    }
}
