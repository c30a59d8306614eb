import Glibc
import Platform

/// A file that reserves disk space for the Raft log, and is deleted when the disk fills up.
struct Ballast: Sendable {
    static let bytes: UInt64 = 4 << 20
    private let path, directory: String
    private let disk = PosixDisk()

    init(_ directory: String) {
        self.directory = directory
        path = directory + "/ballast"
    }

    /// Creates or grows the file, ignoring errors.
    ///
    /// `pageBytes` is the total size of the pages in which the Raft snapshot is stored. The file
    /// reserves about that much extra space, because the next snapshot may rewrite every page. The
    /// file takes at most a quarter of the free space.
    func make(for pageBytes: Int = 0) {
        let held = held
        let steps = 1 + (UInt64(pageBytes) + Self.bytes / 2) / Self.bytes
        guard held < steps * Self.bytes, let space = try? disk.space(at: directory) else { return }
        let length = min(steps, (space.available + held) / 4 / Self.bytes) * Self.bytes
        guard length > held else { return }
        do throws(DiskError) {
            let file = try disk.open(path, .createOrTruncate)
            try file.reserve(at: 0, length: length)
        } catch {
            try? disk.remove(path)
        }
    }

    /// Deletes the file, and returns whether space was freed.
    func free() -> Bool {
        guard held >= Self.bytes else { return false }
        do throws(DiskError) {
            try disk.remove(path)
            try disk.syncDirectory(directory)
            return true
        } catch {
            return false
        }
    }

    /// The number of bytes allocated to the file.
    private var held: UInt64 {
        var status = stat()
        return unsafe stat(path, &status) == 0 ? UInt64(status.st_blocks) * 512 : 0
    }
}
