import CLMDB
import Glibc

/// An atomic set of changes, valid only inside the closure that received it and on its thread.
///
/// A failed call invalidates the transaction, so its error must propagate out of the closure.
/// Borrowed bytes are valid only until the next change.
@safe public struct WriteTransaction: ~Copyable {
    /// A read view that includes this transaction's uncommitted changes.
    public let reading: ReadTransaction
    private var raw: OpaquePointer { unsafe reading.raw }
    private var environment: Environment { reading.environment }

    init(raw: OpaquePointer, environment: Environment) {
        reading = unsafe ReadTransaction(raw: raw, environment: environment)
    }

    /// Stores a value, replacing an older one.
    ///
    /// Keys have 1 to 511 bytes. `append` skips the search, and throws `.keyExist` unless `key` is
    /// greater than all existing keys. Also throws `.diskFull`, `.badValsize` and `.mapFull`. If
    /// `.mapFull` propagates, the map grows and the closure runs again.
    public borrowing func put(
        _ value: RawSpan, for key: RawSpan, in table: Table, append: Bool = false
    ) throws(LMDBError) {
        try environment.checkOwner(of: table)
        let flags = append ? UInt32(MDB_APPEND) : 0
        let code = unsafe key.withUnsafeBytes { key in
            unsafe value.withUnsafeBytes { value in
                unsafe put(key, value, table, flags)
            }
        }
        try environment.check(code, "mdb_put")
    }

    /// Stores a value under an 8-byte big-endian key, replacing an older one.
    public borrowing func put(
        _ value: RawSpan, for key: UInt64, in table: Table, append: Bool = false
    ) throws(LMDBError) {
        try environment.checkOwner(of: table)
        let flags = append ? UInt32(MDB_APPEND) : 0
        var bytes = key.bigEndian
        let code = unsafe withUnsafeBytes(of: &bytes) { key in
            unsafe value.withUnsafeBytes { value in
                unsafe put(key, value, table, flags)
            }
        }
        try environment.check(code, "mdb_put")
    }

    /// Stores two words, big-endian, as a 16-byte value; see `value16`.
    public borrowing func put16(
        _ high: UInt64, _ low: UInt64, for key: UInt64, in table: Table, append: Bool = false
    ) throws(LMDBError) {
        try environment.checkOwner(of: table)
        let flags = append ? UInt32(MDB_APPEND) : 0
        var bytes = key.bigEndian
        var words = (high.bigEndian, low.bigEndian)
        let code = unsafe withUnsafeBytes(of: &bytes) { key in
            unsafe withUnsafeBytes(of: &words) { value in
                unsafe put(key, value, table, flags)
            }
        }
        try environment.check(code, "mdb_put")
    }

    /// Stores a value in the table of a cursor of this transaction, and leaves the cursor there.
    ///
    /// LMDB tries the cursor's page first, so ascending keys need no search from the root.
    package borrowing func put(
        _ value: UnsafeRawBufferPointer, for key: UnsafeRawBufferPointer,
        near cursor: borrowing Cursor
    ) throws(LMDBError) {
        var name = unsafe MDB_val(key)
        var content = unsafe MDB_val(value)
        let code = unsafe mdb_cursor_put(cursor.raw, &name, &content, 0)
        guard code == 0 else { throw environment.failure(code, "mdb_cursor_put") }
    }

    /// Removes a key; false if it was not there.
    @discardableResult
    public borrowing func delete(_ key: RawSpan, in table: Table) throws(LMDBError) -> Bool {
        try environment.checkOwner(of: table)
        let code = unsafe key.withUnsafeBytes { key in unsafe delete(key, table) }
        if code == MDB_NOTFOUND { return false }
        try environment.check(code, "mdb_del")
        return true
    }

    /// Removes an 8-byte big-endian key; false if it was not there.
    @discardableResult
    public borrowing func delete(_ key: UInt64, in table: Table) throws(LMDBError) -> Bool {
        try environment.checkOwner(of: table)
        var bytes = key.bigEndian
        let code = unsafe withUnsafeBytes(of: &bytes) { key in unsafe delete(key, table) }
        if code == MDB_NOTFOUND { return false }
        try environment.check(code, "mdb_del")
        return true
    }

    /// Removes every record of a table; its handle stays valid.
    public borrowing func removeAll(in table: Table) throws(LMDBError) {
        try environment.checkOwner(of: table)
        try environment.check(unsafe mdb_drop(raw, table.dbi, 0), "mdb_drop")
    }

    private func put(
        _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, _ table: Table,
        _ flags: UInt32
    ) -> CInt {
        var name = unsafe MDB_val(key)
        var content = unsafe MDB_val(value)
        return unsafe mdb_put(raw, table.dbi, &name, &content, flags)
    }

    private func delete(_ key: UnsafeRawBufferPointer, _ table: Table) -> CInt {
        var name = unsafe MDB_val(key)
        return unsafe mdb_del(raw, table.dbi, &name, nil)
    }
}

extension WriteTransaction {
    /// Calls `body` with the value of a key, or with `nil` if there is none.
    public borrowing func withValue<R>(
        for key: RawSpan, in table: Table, _ body: (RawSpan?) throws(LMDBError) -> R
    ) throws(LMDBError) -> R {
        try reading.withValue(for: key, in: table, body)
    }

    /// Calls `body` with the value of an 8-byte big-endian key, or with `nil` if there is none.
    public borrowing func withValue<R>(
        for key: UInt64, in table: Table, _ body: (RawSpan?) throws(LMDBError) -> R
    ) throws(LMDBError) -> R {
        try reading.withValue(for: key, in: table, body)
    }

    /// The 16-byte value of a key as two big-endian words, `nil` if there is none.
    public borrowing func value16(
        for key: UInt64, in table: Table
    ) throws(LMDBError) -> (UInt64, UInt64)? {
        try reading.value16(for: key, in: table)
    }
}
