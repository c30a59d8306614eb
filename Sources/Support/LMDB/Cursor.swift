import CLMDB
import Glibc

/// A position in a table, moving in key order; valid inside the closure that received it.
@safe public struct Cursor: ~Copyable {
    let raw: OpaquePointer
    /// Unretained, because the enclosing transaction call keeps the environment alive.
    private let owner: Unmanaged<Environment>
    private var environment: Environment { unsafe owner.takeUnretainedValue() }

    init(raw: OpaquePointer, environment: Environment) {
        unsafe self.raw = raw
        unsafe owner = .passUnretained(environment)
    }

    deinit { unsafe mdb_cursor_close(raw) }

    /// Moves to the entry with the smallest key and returns it, or `nil` if the table is empty.
    public borrowing func first() throws(LMDBError) -> Record? { try move(MDB_FIRST) }

    /// Moves to the entry with the greatest key and returns it, or `nil` if the table is empty.
    public borrowing func last() throws(LMDBError) -> Record? { try move(MDB_LAST) }

    /// Moves to the next entry and returns it, or `nil` at the end of the table.
    public borrowing func next() throws(LMDBError) -> Record? { try move(MDB_NEXT) }

    /// Moves to the previous entry and returns it, or `nil` at the start of the table.
    public borrowing func previous() throws(LMDBError) -> Record? { try move(MDB_PREV) }

    /// Moves to the first entry at or after an integer key, encoded as 8 big-endian bytes.
    public borrowing func seek(atOrAfter key: UInt64) throws(LMDBError) -> Record? {
        var bytes = key.bigEndian
        let (code, name, value) = unsafe withUnsafeMutableBytes(of: &bytes) { bytes in
            unsafe position(UnsafeRawBufferPointer(bytes))
        }
        return try unsafe record(code, name, value)
    }

    /// Moves to the first entry at or after a key given as raw bytes.
    public borrowing func seek(atOrAfter key: RawSpan) throws(LMDBError) -> Record? {
        let (code, name, value) = unsafe key.withUnsafeBytes { bytes in
            unsafe position(bytes)
        }
        return try unsafe record(code, name, value)
    }

    private func position(_ bytes: UnsafeRawBufferPointer) -> (CInt, MDB_val, MDB_val) {
        var name = unsafe MDB_val(bytes)
        var value = unsafe MDB_val()
        let code = unsafe weed_mdb_cursor_get(raw, &name, &value, MDB_SET_RANGE)
        return unsafe (code, name, value)
    }

    private func move(_ operation: MDB_cursor_op) throws(LMDBError) -> Record? {
        var name = unsafe MDB_val()
        var value = unsafe MDB_val()
        let code = unsafe weed_mdb_cursor_get(raw, &name, &value, operation)
        return try unsafe record(code, name, value)
    }

    private func record(
        _ code: CInt, _ name: MDB_val, _ value: MDB_val
    ) throws(LMDBError) -> Record? {
        if code == MDB_NOTFOUND { return nil }
        // Naming the environment retains it, which would cost as much as the move itself.
        guard code == 0 else { throw environment.failure(code, "mdb_cursor_get") }
        return unsafe Record(name: name, content: value, owner: owner)
    }
}

/// A table entry: the key and value at a cursor's position.
///
/// It is valid until the cursor moves or the transaction writes.
@safe public struct Record: ~Copyable {
    private let name, content: MDB_val
    /// Unretained, because the enclosing transaction call keeps the environment alive.
    private let owner: Unmanaged<Environment>
    private var environment: Environment { unsafe owner.takeUnretainedValue() }

    init(name: MDB_val, content: MDB_val, owner: Unmanaged<Environment>) {
        unsafe self.name = name
        unsafe self.content = content
        unsafe self.owner = owner
    }

    /// The 8-byte big-endian key; throws `.badValsize` if it has another size.
    public var key: UInt64 {
        get throws(LMDBError) {
            guard unsafe name.mv_size == 8, let data = unsafe name.mv_data else {
                throw .badValsize(.init(call: "key", path: environment.path))
            }
            return UInt64(bigEndian: unsafe data.loadUnaligned(as: UInt64.self))
        }
    }

    /// The key's bytes, valid as long as the record.
    package var keyBytes: UnsafeRawBufferPointer { unsafe UnsafeRawBufferPointer(name) }
    /// The value's bytes, valid as long as the record.
    package var valueBytes: UnsafeRawBufferPointer { unsafe UnsafeRawBufferPointer(content) }

    /// A copy of the value.
    public var value: [UInt8] { unsafe [UInt8](UnsafeRawBufferPointer(content)) }

    /// Calls `body` with the key and the value, without copying them.
    public borrowing func withBytes<R>(
        _ body: (RawSpan, RawSpan) throws(LMDBError) -> R
    ) throws(LMDBError) -> R {
        try body(
            unsafe UnsafeRawBufferPointer(name).bytes, unsafe UnsafeRawBufferPointer(content).bytes)
    }

    borrowing func lend<R>(
        _ body: (UInt64, RawSpan) throws(LMDBError) -> R
    ) throws(LMDBError) -> R {
        try body(try key, unsafe UnsafeRawBufferPointer(content).bytes)
    }
}
