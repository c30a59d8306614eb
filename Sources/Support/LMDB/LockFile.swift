import CLMDB
import CPosix
import Glibc
import Locks

/// Manages LMDB's lock file so that other processes cannot block this one indefinitely.
///
/// Every process with the environment open holds a shared `fcntl` lock on the file's first byte.
/// The first process holds that lock exclusively while it initializes the file. LMDB's write lock
/// is a separate mutex, stored inside the file.
///
/// Closing any descriptor of the file drops all of a process's `fcntl` locks on it, so the
/// environment is closed before `descriptor`.
final class LockFile: Sendable {
    /// How long to wait for a lock that another process holds.
    static let timeout = Duration.milliseconds(250)

    private let descriptor: CInt
    private let environment = Mutex<EnvironmentHandle?>(nil)
    private let blocked = Atomic(false)

    /// Opens the lock file of the LMDB file at `path`, and takes the `fcntl` lock within
    /// ``timeout``.
    ///
    /// Otherwise `mdb_env_open` would take that lock itself, and could wait forever.
    init(of path: String, options: Environment.Options) throws(LMDBError) {
        let lockPath = path + "-lock"
        var opened = unsafe open(lockPath, O_RDWR | O_CLOEXEC)
        if opened < 0, errno == ENOENT, !options.readOnly {
            opened = unsafe open(lockPath, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o644)
            if opened >= 0 { LockFile.copyAccess(of: path, to: opened) }
        }
        guard opened >= 0 else { throw LMDBError(code: errno, call: "open", path: lockPath) }
        descriptor = opened
        try LockFile.reserve(opened, readers: options.maxReaders, path: lockPath)
        let deadline = ContinuousClock.now + LockFile.timeout
        while !lock(F_WRLCK), !lock(F_RDLCK) {
            let code = errno
            guard code == EAGAIN || code == EACCES, ContinuousClock.now < deadline else {
                throw LMDBError(code: code, call: "fcntl", path: lockPath)
            }
            usleep(1000)
        }
    }

    deinit {
        if let handle = environment.withLock({ $0 }) { unsafe mdb_env_close(handle.raw) }
        close(descriptor)
    }

    /// Preallocates the lock file, as LMDB's memory-mapped writes would raise SIGBUS on a full
    /// disk.
    static func reserve(_ descriptor: CInt, readers: Int, path: String) throws(LMDBError) {
        // Under copy-on-write, even a write to a preallocated page can need free space.
        weed_disable_copy_on_write(descriptor)
        // LMDB needs 64 bytes per reader and less than a page for the header.
        guard weed_reserve(descriptor, 0, off_t(max(readers, 1) * 64 + 4096)) != 0 else { return }
        // Ignore other errors, because not every file system supports preallocation.
        guard errno == ENOSPC || errno == EDQUOT else { return }
        throw LMDBError(code: errno, call: "fallocate", path: path)
    }

    /// Gives a new file the owner and mode of the file at `path`, as far as this process may.
    static func copyAccess(of path: String, to descriptor: CInt) {
        var status = stat()
        guard unsafe stat(path, &status) == 0 else { return }
        if fchown(descriptor, status.st_uid, status.st_gid) != 0 {
            _ = fchown(descriptor, uid_t.max, status.st_gid)
        }
        _ = fchmod(descriptor, status.st_mode & 0o666 | 0o600)
    }

    /// Makes this object responsible for closing the environment `handle`, in `deinit`.
    ///
    /// The environment in turn stores a strong reference to this object.
    /// ``EnvironmentHandle/close()`` releases that reference.
    func adopt(_ handle: EnvironmentHandle) {
        environment.withLock { $0 = handle }
        unsafe mdb_env_set_userctx(handle.raw, Unmanaged.passRetained(self).toOpaque())
    }

    /// Whether an attempt to take LMDB's write lock has ever failed.
    var isBlocked: Bool { blocked.load(ordering: .relaxed) }

    private func lock(_ type: CInt) -> Bool {
        var range = flock()
        range.l_type = Int16(type)
        range.l_whence = Int16(SEEK_SET)
        range.l_len = 1
        return unsafe fcntl(descriptor, F_SETLK, &range) == 0
    }

    /// Begins a write transaction and passes it to `body`, which must end it.
    ///
    /// If another process holds the write lock for too long, `body` is not called and ``isBlocked``
    /// becomes true. One caller at a time.
    func withWriteTransaction(in handle: EnvironmentHandle, _ body: (BegunWrite) -> Void) {
        var wasCalled = false
        func run(_ begun: BegunWrite) {
            // These codes mean a broken mutex: some LMDB releases destroy it when a process closes.
            guard begun.code != EINVAL, begun.code != ENOTRECOVERABLE else { return }
            wasCalled = true
            body(begun)
        }
        if lock(F_WRLCK) {
            // Getting the exclusive `fcntl` lock proves that no other process has the environment
            // open. LMDB's write lock is therefore free, and beginning the transaction cannot
            // block.
            let begun = BegunWrite(handle)
            _ = lock(F_RDLCK)
            run(begun)
        } else {
            TimedWrite.run(in: handle, lockFile: self, run)
        }
        if !wasCalled { blocked.store(true, ordering: .relaxed) }
    }
}

extension EnvironmentHandle {
    /// The environment's lock file.
    ///
    /// It is `nil` if the environment was opened without locks, and also in the
    /// ``Environment/Role/peer`` role, where LMDB manages the lock file itself.
    var lockFile: LockFile? {
        guard let context = unsafe mdb_env_get_userctx(raw) else { return nil }
        return unsafe Unmanaged<LockFile>.fromOpaque(context).takeUnretainedValue()
    }

    /// Closes the environment.
    ///
    /// If a thread is still waiting for LMDB's write lock, the environment closes when that thread
    /// ends.
    func close() {
        guard let context = unsafe mdb_env_get_userctx(raw) else {
            return unsafe mdb_env_close(raw)
        }
        unsafe Unmanaged<LockFile>.fromOpaque(context).release()
    }
}
