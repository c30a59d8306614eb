import Glibc
import Platform

/// A file that only takes up room, so that a full disk can be given some back.
struct Ballast: Sendable {
    static let bytes: UInt64 = 4 << 20
    private let path, directory: String
    private let disk = PosixDisk()

    init(_ directory: String) {
        self.directory = directory
        path = directory + "/ballast"
    }

    /// Takes up the room unless it does already; best effort.
    ///
    /// The next snapshot may change every page, so it grows with their bytes. It takes at most a quarter of
    /// the free space: it must not fill what it is to protect.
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

    /// Gives the room back; false when there was none.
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

    /// Bytes that it takes up.
    private var held: UInt64 {
        var status = stat()
        return unsafe stat(path, &status) == 0 ? UInt64(status.st_blocks) * 512 : 0
    }
}
