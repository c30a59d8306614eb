import Glibc

/// What the list of an uploaded tree records about a file or directory, besides its path and id.
struct FileAttributes: Sendable, Equatable {
    var size: UInt64
    /// The modification time in Unix seconds.
    var seconds: Int
    var nanoseconds: Int32 = 0
    /// The permission bits; `nil` if the list has none.
    var mode: UInt16?

    /// Returns whether the size and the exact time are equal, from which equal content is assumed.
    func hasContent(of other: FileAttributes) -> Bool {
        (size, seconds, nanoseconds) == (other.size, other.seconds, other.nanoseconds)
    }

    /// Returns whether the local file with the attributes `saved` is this one.
    ///
    /// Its time may be rounded down, as some file systems and archives do.
    func isSaved(as saved: FileAttributes) -> Bool {
        (size, seconds) == (saved.size, saved.seconds)
            && [1, 100, 1000, 1_000_000, 10_000_000, 1_000_000_000].contains {
                nanoseconds / $0 * $0 == saved.nanoseconds
            }
    }

    /// Sets the time and the mode, and returns `errno` if that fails.
    func apply(to descriptor: CInt, isDirectory: Bool) -> CInt? {
        // A file loses its setuid and setgid bits: it belongs to the user who downloads it, and
        // must not run with that user's rights.
        let mask: UInt16 = isDirectory ? 0o7777 : 0o777
        if let mode, fchmod(descriptor, mode_t(mode & mask)) != 0, errno != EPERM,
            errno != EOPNOTSUPP
        {
            return errno
        }
        let time = timespec(tv_sec: seconds, tv_nsec: Int(nanoseconds))
        return unsafe futimens(descriptor, [time, time]) == 0 ? nil : errno
    }
}

extension FileAttributes {
    /// The Unix seconds of the years 1 to 9999, which a list can hold.
    private static let times = -62_135_596_800...253_402_300_799

    init(_ status: stat) {
        size = status.st_mode & S_IFMT == S_IFDIR ? 0 : UInt64(max(0, status.st_size))
        seconds = min(max(status.st_mtim.tv_sec, Self.times.lowerBound), Self.times.upperBound)
        nanoseconds = Int32(status.st_mtim.tv_nsec)
        mode = UInt16(status.st_mode & 0o7777)
    }
}
