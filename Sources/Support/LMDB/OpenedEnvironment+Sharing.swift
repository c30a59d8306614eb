import CLMDB
import Glibc

extension OpenedEnvironment {
    /// Opens a file with LMDB's locks, so that other processes can use it too.
    ///
    /// If the lock file is unusable, the ``Environment/Role`` decides: an owner (the sole writer)
    /// switches to a copy of the file, and a guest (a reader) opens the file without locks.
    static func shared(
        _ path: String, _ options: Environment.Options
    ) throws(LMDBError) -> OpenedEnvironment {
        do throws(LMDBError) {
            let opened = try OpenedEnvironment(path: path, options: options)
            if options.role != .peer { try opened.checkLockFile(of: path, options.role) }
            return opened
        } catch let refusal {
            if options.role == .guest {
                return try OpenedEnvironment(path: path, options: options, isResting: true)
            }
            guard options.role == .owner, isCausedByOthers(refusal, path) else { throw refusal }
            var isRenamed = false
            do throws(LMDBError) {
                return try detached(path, options, isRenamed: &isRenamed)
            } catch {
                if case .diskFull = error { throw error }
                throw isRenamed ? error : refusal
            }
        }
    }

    /// Throws `.busy` if the lock file is short of reader slots or belongs to another data file.
    ///
    /// LMDB chooses the meta page by the transaction number in the lock file. That number is stale
    /// if the data file was replaced while another process kept the lock file open.
    private func checkLockFile(of path: String, _ role: Environment.Role) throws(LMDBError) {
        let busy = LMDBError.busy(.init(call: "lock file", path: path))
        if role == .owner, ReaderTable(handle).isCrowded { throw busy }
        // A guest retries, because a commit updates the meta page and the lock file separately.
        for round in 0..<(role == .guest ? 50 : 1) {
            if round > 0 { usleep(2000) }
            var begun: OpaquePointer?
            let code = unsafe mdb_txn_begin(handle.raw, nil, UInt32(MDB_RDONLY), &begun)
            guard code == 0, let txn = unsafe begun else {
                throw LMDBError(code: code, call: "mdb_txn_begin", path: path)
            }
            defer { unsafe mdb_txn_abort(txn) }
            if unsafe mdb_txn_id(txn) == handle.lastTransaction { return }
        }
        throw busy
    }

    private static func isCausedByOthers(_ error: LMDBError, _ path: String) -> Bool {
        switch error {
        // A lock file of another LMDB build can cause `invalid` and `versionMismatch`. If the data
        // file is corrupt instead, copying it fails.
        case .busy, .readersFull, .invalid, .versionMismatch: return true
        case .io(_, EINVAL), .io(_, ENOTRECOVERABLE), .io(_, EEXIST): return true
        case .io(_, EACCES):
            // Replace files created by another user, but not a data file that was made read-only.
            var status = stat()
            guard unsafe stat(path, &status) == 0 else { return false }
            return status.st_mode & S_IWUSR != 0
        default: return false
        }
    }

    /// Detaches from other processes by replacing the data file with a copy and a new lock file.
    ///
    /// The copy is opened before the rename, so that no other process initializes its lock file. A
    /// crash at any point leaves a complete data file with the same contents. `isRenamed` is set
    /// once the copy has replaced the data file, even if a later step throws.
    static func detached(
        _ path: String, _ options: Environment.Options, isRenamed: inout Bool
    ) throws(LMDBError) -> OpenedEnvironment {
        let copy = path + copySuffix
        removeCopy(of: path)
        defer { removeCopy(of: path) }
        let source = try OpenedEnvironment(path: path, options: options, isResting: true)
        try source.copy(path, to: copy)
        let opened = try OpenedEnvironment(path: copy, options: options)
        _ = try opened.openTables()
        for suffix in ["", "-lock"] {
            guard unsafe rename(copy + suffix, path + suffix) == 0 else {
                throw LMDBError(code: errno, call: "rename", path: copy + suffix)
            }
            isRenamed = true
        }
        try Registry.syncDirectory(of: path)
        return opened
    }

    private static let copySuffix = ".copy"

    /// Removes what an interrupted detach left behind.
    static func removeCopy(of path: String) {
        unsafe unlink(path + copySuffix)
        unsafe unlink(path + copySuffix + "-lock")
    }

    private func copy(_ path: String, to copy: String) throws(LMDBError) {
        let descriptor = unsafe Glibc.open(copy, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw LMDBError(code: errno, call: "open", path: copy) }
        defer { close(descriptor) }
        LockFile.copyAccess(of: path, to: descriptor)
        let before = handle.lastTransaction
        let code = unsafe mdb_env_copyfd2(handle.raw, descriptor, UInt32(MDB_CP_COMPACT))
        guard code == 0 else { throw LMDBError(code: code, call: "mdb_env_copyfd2", path: path) }
        // The source was read without locks, so a concurrent commit invalidates the copy.
        guard handle.lastTransaction == before else {
            throw .busy(.init(call: "mdb_env_copyfd2", path: path))
        }
        guard fsync(descriptor) == 0 else {
            throw LMDBError(code: errno, call: "fsync", path: copy)
        }
    }
}
