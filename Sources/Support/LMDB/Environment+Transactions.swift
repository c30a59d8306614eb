import CLMDB
import Glibc
import Locks

extension Environment {
    /// Runs `body` on a consistent snapshot of the committed data.
    ///
    /// Reads may run on any thread and may be nested, up to `maxReaders` at a time. Keep them
    /// short: pages freed during a read cannot be reused, so the file grows.
    public func read<R>(
        _ body: (borrowing ReadTransaction) throws(LMDBError) -> R
    ) throws(LMDBError) -> R {
        let reader = try beginReading()
        defer { endReading(reader) }
        let result = try body(unsafe ReadTransaction(raw: reader.raw, environment: self))
        if options.role == .guest { try checkUnlockedRead(reader) }
        return result
    }

    /// The 16-byte value of a key as two big-endian words, `nil` if there is none.
    ///
    /// The cheapest look-up: no allocation, no closure. Throws `.badValsize` if the value has
    /// another size.
    public func value16(
        for key: UInt64, in table: Table
    ) throws(LMDBError) -> (UInt64, UInt64)? {
        let reader = try beginReading()
        defer { endReading(reader) }
        let value = try unsafe ReadTransaction.value16(reader.raw, key, table, self)
        if options.role == .guest { try checkUnlockedRead(reader) }
        return value
    }

    /// Runs `body` in a write transaction, which commits durably on return and aborts on a throw.
    ///
    /// Writes are serialized. If the map is full, the transaction is aborted, the map grows and
    /// **`body` runs again from the start**, so it must have no side effects outside the
    /// transaction. A nested write to the same environment would deadlock, and traps instead.
    public func write<R>(
        _ body: (borrowing WriteTransaction) throws(LMDBError) -> R
    ) throws(LMDBError) -> R {
        precondition(
            !isWriting, "a write transaction inside a write transaction of the same environment")
        try beginWriting()
        defer { endWriting() }
        if options.role == .owner {
            return try writeAsOwner { () throws(LMDBError) in try writeGrowing(body) }
        }
        guard let result = try writeGrowing(body) else {
            throw .busy(.init(call: "mdb_txn_begin", path: path))
        }
        return result
    }

    /// Runs a write, growing the map as needed; returns `nil` if the write lock was not obtained.
    private func writeGrowing<R>(
        _ body: (borrowing WriteTransaction) throws(LMDBError) -> R
    ) throws(LMDBError) -> R? {
        while true {
            // The loop terminates, because each retry grows the map, which has a size limit.
            var mapSize = 0
            do throws(LMDBError) {
                return try writeOnce(body, mapSize: &mapSize)
            } catch {
                switch error {
                case .mapFull(let origin) where origin.path == path: try grow(beyond: mapSize)
                case .other(_, MDB_MAP_RESIZED): try adoptMapSize()
                default: throw error
                }
            }
        }
    }

    private func writeOnce<R>(
        _ body: (borrowing WriteTransaction) throws(LMDBError) -> R, mapSize: inout Int
    ) throws(LMDBError) -> R? {
        try enterGate()
        defer { gate.leave() }
        mapSize = mapBytes.load(ordering: .acquiring)
        let handle = opening.withLock { $0.handle }
        guard let lockFile = handle.lockFile else { return try run(body, in: BegunWrite(handle)) }
        var outcome: Result<R, LMDBError>?
        lockFile.withWriteTransaction(in: handle) { begun in
            outcome = Result { () throws(LMDBError) in try run(body, in: begun) }
        }
        return try outcome?.get()
    }

    private func run<R>(
        _ body: (borrowing WriteTransaction) throws(LMDBError) -> R, in begun: BegunWrite
    ) throws(LMDBError) -> R {
        guard begun.code == 0, let txn = unsafe begun.raw else {
            throw LMDBError(code: begun.code, call: "mdb_txn_begin", path: path)
        }
        // Check `writeFault` while holding LMDB's write lock, so that a failed commit of the
        // previous writer is noticed.
        if let fault = writeFault.withLock({ $0 }) {
            unsafe mdb_txn_abort(txn)
            throw .poisoned(path: path, reason: fault)
        }
        writer.store(UInt(pthread_self()), ordering: .relaxed)
        let result: R
        do throws(LMDBError) {
            result = try body(unsafe WriteTransaction(raw: txn, environment: self))
        } catch {
            writer.store(0, ordering: .relaxed)
            unsafe mdb_txn_abort(txn)
            throw error
        }
        try unsafe commit(txn)
        return result
    }

    private func commit(_ txn: OpaquePointer) throws(LMDBError) {
        writer.store(0, ordering: .relaxed)
        let code = unsafe mdb_txn_commit(txn)
        guard code != 0 else { return }
        let error = failure(code, "mdb_txn_commit")
        let isFault =
            switch error {
            // A failed write is harmless, because nothing refers to the new pages. After a failed
            // sync, the state of the disk is unknown.
            case .io: hasFailedSync
            case .panic, .corrupted, .pageNotFound: true
            default: false
            }
        if isFault { writeFault.withLock { $0 = $0 ?? error.description } }
        throw error
    }

    /// Takes shared access to the ``Gate``, which blocks map resizes until `gate.leave()`.
    func enterGate() throws(LMDBError) {
        do throws(Gate.Refusal) { try gate.enter() } catch { throw refusal(error) }
    }

    private func refusal(_ refusal: Gate.Refusal) -> LMDBError {
        switch refusal {
        case .closed: .closed(path: path)
        case .dead: .poisoned(path: path, reason: "remapping failed while growing the map")
        }
    }

    func beginReading() throws(LMDBError) -> ReaderHandle {
        var code: CInt = 0
        for _ in 0..<2 {
            try enterGate()
            let (idle, handle, number) = opening.withLock { $0.enter() }
            if let idle {
                code = unsafe mdb_txn_renew(idle.raw)
                if code == 0 { return idle }
                unsafe mdb_txn_abort(idle.raw)
            }
            var begun: OpaquePointer?
            code = unsafe mdb_txn_begin(handle.raw, nil, UInt32(MDB_RDONLY), &begun)
            if code == 0, let raw = unsafe begun {
                return unsafe ReaderHandle(raw: raw, opening: number)
            }
            // Reclaim the reader slots of killed processes.
            if code == MDB_READERS_FULL { _ = unsafe mdb_reader_check(handle.raw, nil) }
            opening.withLock { $0.leave(number) }
            gate.leave()
            if code == MDB_READERS_FULL { continue }
            guard code == MDB_MAP_RESIZED else { break }
            try adoptMapSize()
        }
        throw LMDBError(code: code, call: "mdb_txn_begin", path: path)
    }

    func endReading(_ reader: ReaderHandle) {
        unsafe mdb_txn_reset(reader.raw)
        if !opening.withLock({ $0.keep(reader) }) {
            unsafe mdb_txn_abort(reader.raw)
            opening.withLock { $0.leave(reader.opening) }
        }
        gate.leave()
    }

    /// Calls `body` with the `MDB_env`, which stays open during the call.
    func withHandle<R>(
        _ body: (OpaquePointer) throws(LMDBError) -> R
    ) throws(LMDBError) -> R {
        let reader = try beginReading()
        defer { endReading(reader) }
        return try unsafe body(mdb_txn_env(reader.raw))
    }

    /// Doubles the size of the memory map.
    ///
    /// `seen` is the size that the caller found too small. If another thread has grown the map
    /// since, nothing changes.
    func grow(beyond seen: Int) throws(LMDBError) {
        let full = LMDBError.mapFull(.init(call: "mdb_env_set_mapsize", path: path))
        guard seen < options.maxMapSize else { throw full }
        try withExclusiveMap(orThrow: full) { () throws(LMDBError) in
            guard mapBytes.load(ordering: .acquiring) == seen else { return }
            try setMapSize(min(seen * 2, options.maxMapSize))
        }
    }

    /// Adopts the map size that another process has set.
    private func adoptMapSize() throws(LMDBError) {
        let busy = LMDBError.busy(.init(call: "mdb_env_set_mapsize", path: path))
        try withExclusiveMap(orThrow: busy) { () throws(LMDBError) in try setMapSize(0) }
    }

    private func withExclusiveMap(
        orThrow late: LMDBError, _ body: () throws(LMDBError) -> Void
    ) throws(LMDBError) {
        guard gate.lock(milliseconds: Self.timeoutMilliseconds) else { throw late }
        defer { gate.unlock() }
        if gate.isClosed { throw .closed(path: path) }
        if gate.isDead { throw refusal(.dead) }
        try body()
    }

    /// Resizes the map.
    ///
    /// The caller must hold the gate exclusively. A failure leaves LMDB without a map, so all later
    /// transactions are refused.
    func setMapSize(_ bytes: Int) throws(LMDBError) {
        let handle = opening.withLock { $0.handle }
        var code = unsafe mdb_env_set_mapsize(handle.raw, bytes)
        var info = unsafe MDB_envinfo()
        if code == 0 { code = unsafe mdb_env_info(handle.raw, &info) }
        guard code == 0 else {
            gate.kill()
            let cause = LMDBError(code: code, call: "mdb_env_set_mapsize", path: path)
            throw .poisoned(path: path, reason: cause.description)
        }
        mapBytes.store(unsafe info.me_mapsize, ordering: .releasing)
        let trees = MappedTrees(handle, options)
        opening.withLock { $0.trees = trees }
    }
}
