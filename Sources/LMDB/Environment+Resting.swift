import CLMDB
import Glibc
import Synchronization

/// An environment that rests between writes is opened twice for a moment at each change: LMDB's locks
/// are on the lock file, which only the opening for writing has. Readers go from one to the other
/// without waiting. Nothing is written before the last has left the opening that rests, because
/// LMDB does not see its readers.
extension Environment {
    /// Bytes of the map beyond twice the file's size, while it is open for writing.
    private static let roomToWrite = 4 << 20

    /// Gives back what only writing needs, if the options say so; the next write takes it again.
    ///
    /// Does nothing while something is written. Blocks for as long as opening a file takes.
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
                // it stays as it is, and rests after the next write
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
            // room to write, or the first transaction would find the map full
            if unsafe stat(path, &status) == 0 {
                options.mapSize = min(
                    max(options.mapSize, 2 * Int(status.st_size) + Self.roomToWrite),
                    options.maxMapSize)
            }
            return try OpenedEnvironment.shared(path, options)
        }
    }

    /// Goes on with what `open` opened, and returns when nobody uses what was open before.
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

    /// Waits for those who read through the opening before this one, and closes it.
    private func closeFormer() throws(LMDBError) {
        let pause = 50
        for _ in 0..<(Self.timeoutMilliseconds * 1000 / pause) {
            let (former, isLate) = opening.withLock { $0.takeFormer() }
            guard isLate else {
                former?.close()
                return
            }
            // most reads take a microsecond
            usleep(UInt32(pause))
        }
        throw .busy(.init(call: "waiting for a long-running reader", path: path))
    }
}
