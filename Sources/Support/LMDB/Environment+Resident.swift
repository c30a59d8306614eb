import CLMDB
import Locks

/// Lookups for event loops, which must not block: a lookup runs only if its pages are already in
/// memory.
extension Environment {
    /// Like ``value16(for:in:)``, but never waits for the disk or a map resize.
    ///
    /// Returns `.none` if the lookup would wait, and `.some(nil)` if the key does not exist.
    package func residentValue16(
        for key: UInt64, in table: Table
    ) throws(LMDBError) -> (UInt64, UInt64)?? {
        guard gate.tryEnter() else { return .none }
        if let value = restingValue16(for: key, in: table) {
            gate.leave()
            return .some(value)
        }
        let (entered, trees) = opening.withLock { ($0.enter(), $0.trees) }
        let isResident = isResident(key, prefix: nil, in: table, trees)
        if isResident, let reader = entered.idle, options.role != .guest,
            unsafe mdb_txn_renew(reader.raw) == 0
        {
            defer { endReading(reader) }
            return .some(try unsafe ReadTransaction.value16(reader.raw, key, table, self))
        }
        leave(entered.number, returning: entered.idle)
        guard isResident else { return .none }
        return .some(try value16(for: key, in: table))
    }

    /// Reads a value of the first table from a resting file, with one walk and no transaction.
    ///
    /// No transaction is needed because a write waits for the registered readers of a resting file.
    /// If the result is `nil`, the caller must ask LMDB. The caller holds the ``Gate``.
    func restingValue16(for key: UInt64, in table: Table) -> (UInt64, UInt64)? {
        guard table.dbi == dbis.first, table.owner == main.owner, !options.readOnly,
            let (trees, number) = opening.withLock({ $0.enterIfResting() })
        else { return nil }
        defer { opening.withLock { $0.leave(number) } }
        return trees.unchangedValue16(for: key)
    }

    /// Returns whether the pages needed to look up `key` are in memory.
    ///
    /// If `prefix` is given, the stored key is that byte followed by `key`.
    package func isResident(_ key: UInt64, prefix: UInt8? = nil, in table: Table) -> Bool {
        guard gate.tryEnter() else { return false }
        let (entered, trees) = opening.withLock { ($0.enter(), $0.trees) }
        defer { leave(entered.number, returning: entered.idle) }
        return isResident(key, prefix: prefix, in: table, trees)
    }

    private func isResident(
        _ key: UInt64, prefix: UInt8?, in table: Table, _ trees: MappedTrees?
    ) -> Bool {
        guard let trees, let index = dbis.firstIndex(of: table.dbi) else { return true }
        let words = (UInt64(prefix ?? 0).bigEndian, key.bigEndian)
        return unsafe withUnsafeBytes(of: words) { bytes in
            let key = unsafe UnsafeRawBufferPointer(rebasing: bytes[(prefix == nil ? 8 : 7)...])
            return unsafe trees.isResident(key, table: options.tables[index])
        }
    }

    /// Unregisters a reader that did not begin a transaction, and releases the ``Gate`` that holds
    /// off map resizes.
    ///
    /// The unused handle `idle` is kept for reuse if possible.
    private func leave(_ number: UInt32, returning idle: ReaderHandle?) {
        defer { gate.leave() }
        if let idle {
            if opening.withLock({ $0.keep(idle) }) { return }
            unsafe mdb_txn_abort(idle.raw)
        }
        opening.withLock { $0.leave(number) }
    }
}
