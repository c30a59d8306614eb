import Glibc
import Locks

/// An output file that gets its name only when it is complete, so that a killed process leaves nothing behind.
///
/// On a file system without `O_TMPFILE`, it has a hidden name until then.
package final class PendingFile: Sendable {
    /// The file's descriptor, open for reading and writing.
    package let descriptor: CInt
    private let directory: CInt
    private let path: String
    private let hiddenName = ".weed-partial-\(String(UInt64.random(in: .min ... .max), radix: 16))"
    /// The ``TemporaryFiles`` registration, while the file has its hidden name.
    private let registration = Mutex<Int?>(nil)

    /// Creates the file in the directory `path`, which is relative to the descriptor `parent`.
    package init(in path: String, at parent: CInt = AT_FDCWD) throws(DiskError) {
        let flags = O_RDWR | O_CLOEXEC
        let directory = unsafe openat(
            parent, PathText.path(path), PosixDisk.pathOnly | O_DIRECTORY | O_CLOEXEC)
        guard directory >= 0 else { throw DiskError(call: "open", path: path, code: errno) }
        // Use `O_TMPFILE` only if /proc is mounted, because naming such a file later requires
        // /proc.
        var file =
            PosixDisk().exists("/proc/self/fd/\(directory)")
            ? unsafe openat(directory, ".", PosixDisk.nameless | flags, 0o666) : -1
        let isNamed = file < 0
        if isNamed { file = unsafe openat(directory, hiddenName, O_CREAT | O_EXCL | flags, 0o666) }
        guard file >= 0 else {
            let code = errno
            close(directory)
            throw DiskError(call: "open", path: path, code: code)
        }
        descriptor = file
        self.directory = directory
        self.path = path
        if isNamed { register() }
    }

    deinit {
        if let number = registration.withLock({ $0 }) {
            unsafe unlinkat(directory, hiddenName, 0)
            TemporaryFiles.forget(number)
        }
        close(descriptor)
        close(directory)
    }

    /// Gives the file its final name, replacing any existing file.
    ///
    /// After a failure it can be called again with another name.
    package func publish(as name: [UInt8]) throws(DiskError) {
        let target = name.map { CChar(bitPattern: $0) } + [0]
        func check(_ result: CInt, _ call: String) throws(DiskError) {
            let code = errno
            guard result != 0 else { return }
            throw DiskError(call: call, path: "\(path)/\(PathText.text(name))", code: code)
        }
        // A network file system reports failed writes when a descriptor is closed.
        try check(close(dup(descriptor)), "close")
        if registration.withLock({ $0 == nil }) {
            let link = "/proc/self/fd/\(descriptor)"
            let result = unsafe linkat(AT_FDCWD, link, directory, target, AT_SYMLINK_FOLLOW)
            guard result != 0, errno == EEXIST else { return try check(result, "link") }
            // Only a rename replaces a file atomically.
            register()
            try check(
                unsafe linkat(AT_FDCWD, link, directory, hiddenName, AT_SYMLINK_FOLLOW), "link")
        }
        try check(unsafe renameat(directory, hiddenName, directory, target), "rename")
        if let number = registration.withLock({ $0.take() }) { TemporaryFiles.forget(number) }
    }

    /// Returns a handle for reading that may outlive this object.
    package func reader() -> any DiskFile {
        PosixFile(descriptor: fcntl(descriptor, F_DUPFD_CLOEXEC, 0), path: "\(path)/(nameless)")
    }

    private func register() {
        let number = TemporaryFiles.register { [directory, hiddenName] in
            unsafe unlinkat(directory, hiddenName, 0)
        }
        registration.withLock { $0 = number }
    }
}
