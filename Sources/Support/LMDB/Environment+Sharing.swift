import CLMDB
import Glibc
import Locks

/// Protects the process that owns a file from other processes that open it.
///
/// Through the lock file, another process can block writes, prevent page reuse or take all reader
/// slots. The owner then *detaches*: it copies the data file, gives the copy a new lock file, and
/// renames both into place. The other process keeps the old, unlinked files, so its snapshot stays
/// valid and its writes never reach the owner's data.
extension Environment {
    /// How a process relates to others that open the same file.
    package enum Role: Sendable {
        /// Follows LMDB's rules: waits for writers and preserves every reader's snapshot.
        case peer
        /// The sole writer, as ensured by an external lock; detaches from processes that block it.
        case owner
        /// A reader that creates no file, and reads without locks if it cannot use the lock file.
        case guest
    }

    /// The oldest snapshot that a reader holds open, which prevents page reuse.
    ///
    /// `usedBytes` is the file's used size when a write first noticed the snapshot.
    struct PinnedSnapshot: Sendable {
        let snapshot: Int
        let usedBytes: Int

        /// The number of bytes that the file may grow while the snapshot is held, before the owner
        /// detaches.
        ///
        /// A detach copies the whole file, so a larger file gets a larger allowance.
        var allowance: Int { max(512 << 10, usedBytes / 4) }
    }

    /// The maximum number of retries with a detach before a write fails with `.busy`.
    private static let detachLimit = 3

    /// Runs `attempt` as the only writer of this process, detaching first where necessary.
    ///
    /// `attempt` returns `nil` when it did not get the write lock.
    func writeAsOwner<R>(_ attempt: () throws(LMDBError) -> R?) throws(LMDBError) -> R {
        var outcome = Result<R, LMDBError>.failure(.busy(.init(call: "mdb_txn_begin", path: path)))
        ownerWrite.withLock { pinned in
            do throws(LMDBError) {
                for _ in 0...Self.detachLimit {
                    if isWriteLockBlocked {
                        try detach()
                    } else if try isHeldBackByReaders(&pinned) {
                        // Ignore a failed detach: the disk may have room for the write even if it
                        // has none for a copy of the file.
                        try? detach()
                    }
                    guard let result = try attempt() else { continue }
                    outcome = .success(result)
                    return
                }
            } catch {
                outcome = .failure(error)
            }
        }
        return try outcome.get()
    }

    /// Whether an attempt to take the write lock of the current handle has failed.
    var isWriteLockBlocked: Bool {
        guard (try? enterGate()) != nil else { return false }
        defer { gate.leave() }
        return opening.withLock { $0.handle.lockFile }?.isBlocked == true
    }

    private func isHeldBackByReaders(_ pinned: inout PinnedSnapshot?) throws(LMDBError) -> Bool {
        try enterGate()
        defer { gate.leave() }
        let handle = opening.withLock { $0.handle }
        let readers = ReaderTable(handle)
        guard let oldest = readers.oldestSnapshot else {
            pinned = nil
            return readers.isCrowded
        }
        let used = handle.usedBytes
        guard let known = pinned, known.snapshot == oldest else {
            pinned = PinnedSnapshot(snapshot: oldest, usedBytes: used)
            return readers.isCrowded
        }
        guard used - known.usedBytes > known.allowance else { return readers.isCrowded }
        pinned = nil
        return true
    }

    private func detach() throws(LMDBError) {
        if let fault = writeFault.withLock({ $0 }) { throw .poisoned(path: path, reason: fault) }
        var options = options
        options.mapSize = mapBytes.load(ordering: .acquiring)
        var isRenamed = false
        do throws(LMDBError) {
            try reopen { () throws(LMDBError) in
                try OpenedEnvironment.detached(path, options, isRenamed: &isRenamed)
            }
        } catch {
            // If the detach failed after the rename, refuse later writes. They would go to an
            // unlinked file, or to a file whose rename is not durable.
            if isRenamed { writeFault.withLock { $0 = $0 ?? error.description } }
            throw error
        }
    }

    /// Throws `.busy` if a read without locks may have seen pages that a writer reused.
    ///
    /// Transaction n + 1 frees pages of snapshot n, and n + 3 may overwrite them. The read is
    /// therefore safe only if n + 2 has not committed yet.
    func checkUnlockedRead(_ reader: ReaderHandle) throws(LMDBError) {
        let handle = unsafe EnvironmentHandle(raw: mdb_txn_env(reader.raw))
        guard handle.lockFile == nil, unsafe handle.lastTransaction > mdb_txn_id(reader.raw) + 1
        else { return }
        throw .busy(.init(call: "a read without the lock file", path: path))
    }
}

extension EnvironmentHandle {
    /// The last committed transaction, according to the data file.
    var lastTransaction: Int {
        var info = unsafe MDB_envinfo()
        _ = unsafe mdb_env_info(raw, &info)
        return unsafe info.me_last_txnid
    }

    /// Bytes up to the last page in use.
    var usedBytes: Int {
        var info = unsafe MDB_envinfo()
        var pages = MDB_stat()
        _ = unsafe mdb_env_info(raw, &info)
        _ = unsafe mdb_env_stat(raw, &pages)
        return unsafe (info.me_last_pgno + 1) * Int(pages.ms_psize)
    }
}
