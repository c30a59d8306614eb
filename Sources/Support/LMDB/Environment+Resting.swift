import CLMDB
import Glibc
import Locks

/// Switches an environment between writable and *resting*: open read-only, without the lock file.
///
/// During a switch the file is briefly open twice, so readers never wait. That is safe because only
/// the writable handle uses LMDB's locks. A write waits for all readers of the resting handle: they
/// are not in the lock file, so LMDB could overwrite the pages that they read.
extension Environment {
    /// The number of bytes added to twice the file size to get the size of a writable memory map.
    private static let roomToWrite = 4 << 20

    /// Reopens the file read-only until the next write, if `restsBetweenWrites` is set.
    ///
    /// Does nothing during a write. Opening the file may block on the disk.
    public func rest() {
        guard options.restsBetweenWrites else { return }
        writers.withLock { count in
            guard count == 0, opening.withLock({ $0.isWritable }), !isWriteLockBlocked else {
                return
            }
            do throws(LMDBError) {
                try reopen { () throws(LMDBError) in
                    try OpenedEnvironment(path: path, options: options, isResting: true)
                }
            } catch {
                // The file stays writable, and the next call tries again.
            }
        }
    }

    /// Makes sure that the file is open for writing until `endWriting`.
    func beginWriting() throws(LMDBError) {
        guard options.restsBetweenWrites else { return }
        let result = writers.withLock { count in
            Result { () throws(LMDBError) in
                try wake()
                count += 1
            }
        }
        try result.get()
    }

    func endWriting() {
        if options.restsBetweenWrites { writers.withLock { $0 -= 1 } }
    }

    private func wake() throws(LMDBError) {
        guard !opening.withLock({ $0.isWritable && $0.former == nil }) else { return }
        try reopen { () throws(LMDBError) in
            guard !opening.withLock({ $0.isWritable }) else { return nil }
            var options = options
            var status = stat()
            // Leave headroom, or the first transaction would find the map full.
            if unsafe stat(path, &status) == 0 {
                options.mapSize = min(
                    max(options.mapSize, 2 * Int(status.st_size) + Self.roomToWrite),
                    options.maxMapSize)
            }
            return try OpenedEnvironment.shared(path, options)
        }
    }

    /// Switches to the handle that `open` returns, and closes the old handle once its readers have
    /// finished.
    ///
    /// If `open` returns `nil`, the current handle stays in use.
    func reopen(
        _ open: () throws(LMDBError) -> OpenedEnvironment?
    ) throws(LMDBError) {
        try enterGate()
        defer { gate.leave() }
        try closeFormer()
        guard let opened = try open() else { return }
        guard try opened.openTables() == dbis else {
            throw .badDbi(.init(call: "mdb_dbi_open", path: path))
        }
        mapBytes.store(try opened.mapBytes(), ordering: .releasing)
        let next = opened.release()
        let idle = opening.withLock { $0.replace(with: next) }
        for reader in idle { unsafe mdb_txn_abort(reader.raw) }
        try closeFormer()
    }

    /// Waits for the readers of the previous handle, and closes it.
    private func closeFormer() throws(LMDBError) {
        let pause = 50
        for _ in 0..<(Self.timeoutMilliseconds * 1000 / pause) {
            let (former, isLate) = opening.withLock { $0.takeFormer() }
            guard isLate else {
                former?.close()
                return
            }
            // Polling is enough, because most reads take about a microsecond.
            usleep(UInt32(pause))
        }
        throw .busy(.init(call: "waiting for a long-running reader", path: path))
    }
}
