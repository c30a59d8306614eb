import Glibc
import Platform

/// What shows that a file has been neither replaced nor changed.
struct FileStamp: Equatable, Sendable {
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

    /// The part that lasts through a reboot, which may renumber the devices.
    var numbers: [UInt64] {
        let (seconds, fraction) = changed.components
        return [UInt64(inode)] + [Int64(size), seconds, fraction].map(UInt64.init(bitPattern:))
    }

    func isSameFile(as other: FileStamp?) -> Bool {
        device == other?.device && inode == other?.inode
    }
}
