import Glibc

/// An inter-process lock on a directory, released on deinitialization or when the process ends.
package final class DirectoryLock: Sendable {
    private let descriptor: CInt

    /// Why the lock was not obtained.
    package enum Failure: Error, Sendable, Equatable {
        /// Another process holds the lock; the value is its pid, if known.
        case held(by: Int?)
        /// The lock file could not be made or locked.
        case disk(DiskError)
    }

    /// Creates and exclusively locks the lock file `path`, and writes this process's id into it.
    package init(path: String) throws(Failure) {
        let descriptor = try DirectoryLock.take(path, O_RDWR | O_CREAT)
        let text = Array("\(getpid())\n".utf8)
        _ = ftruncate(descriptor, 0)
        _ = unsafe text.withUnsafeBytes { unsafe pwrite(descriptor, $0.baseAddress, $0.count, 0) }
        self.descriptor = descriptor
    }

    /// Locks a file or directory without writing to it, as on a read-only file system.
    package init(existing path: String) throws(Failure) {
        descriptor = try DirectoryLock.take(path, O_RDONLY)
    }

    /// Takes a shared lock, which conflicts only with exclusive locks.
    package init(sharing path: String) throws(Failure) {
        descriptor = try DirectoryLock.take(path, O_RDONLY, kind: LOCK_SH)
    }

    private static func take(
        _ path: String, _ flags: CInt, kind: CInt = LOCK_EX
    ) throws(Failure) -> CInt {
        let descriptor = unsafe Glibc.open(path, flags | O_CLOEXEC, 0o644)
        guard descriptor >= 0 else {
            throw .disk(DiskError(call: "open", path: path, code: errno))
        }
        guard flock(descriptor, kind | LOCK_NB) == 0 else {
            let code = errno
            let owner = DirectoryLock.owner(descriptor)
            close(descriptor)
            throw code == EWOULDBLOCK
                ? .held(by: owner) : .disk(DiskError(call: "flock", path: path, code: code))
        }
        return descriptor
    }

    deinit {
        // Unlock explicitly, because a child being spawned may briefly share the descriptor.
        flock(descriptor, LOCK_UN)
        close(descriptor)
    }

    private static func owner(_ descriptor: CInt) -> Int? {
        var bytes = [UInt8](repeating: 0, count: 32)
        let count = unsafe bytes.withUnsafeMutableBytes {
            unsafe pread(descriptor, $0.baseAddress, $0.count, 0)
        }
        guard count > 0 else { return nil }
        let digits = bytes.prefix(count).prefix { $0 >= 0x30 && $0 <= 0x39 }
        return Int(String(decoding: digits, as: UTF8.self))
    }
}
