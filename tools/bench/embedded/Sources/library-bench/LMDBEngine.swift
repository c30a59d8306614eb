import CLMDB
import Foundation

/// A reused reader, and for numbers integer keys and appended batches; the second tuning turns read-ahead off.
final class LMDBEngine: BlockingEngine, @unchecked Sendable {
    // `@unchecked`: LMDB serializes writers, and nothing else runs concurrently.
    static let name = "LMDB"
    static let tunings = 2

    private let directory: String
    private let names: Keys
    private var environment: OpaquePointer?
    private var reader: OpaquePointer?
    private var table = MDB_dbi()

    init(directory: String, valueSize: Int, keys: Keys, tuning: Int) {
        self.directory = directory
        names = keys
        check(mdb_env_create(&environment))
        check(mdb_env_set_mapsize(environment, 64 << 30))
        let flags = MDB_NOTLS | (tuning == 0 ? 0 : MDB_NORDAHEAD)
        check(mdb_env_open(environment, directory, UInt32(flags), 0o600))
        change {
            check(mdb_dbi_open($0, nil, keys.areStrings ? 0 : UInt32(MDB_INTEGERKEY), &table))
        }
        check(mdb_txn_begin(environment, nil, UInt32(MDB_RDONLY), &reader))
        mdb_txn_reset(reader)
    }

    func write(_ value: [UInt8], at keys: Range<UInt64>) {
        let flags = keys.count > 1 && !names.areStrings ? UInt32(MDB_APPEND) : 0
        value.withUnsafeBytes { bytes in
            var data = MDB_val(mv_size: bytes.count, mv_data: .init(mutating: bytes.baseAddress))
            change { transaction in
                for key in keys {
                    check(with(key) { mdb_put(transaction, table, &$0, &data, flags) })
                }
            }
        }
    }

    func get(_ key: UInt64) -> [UInt8] {
        check(mdb_txn_renew(reader))
        defer { mdb_txn_reset(reader) }
        var data = MDB_val()
        check(with(key) { mdb_get(reader, table, &$0, &data) })
        return Array(UnsafeRawBufferPointer(start: data.mv_data, count: data.mv_size))
    }

    func scan() -> Int {
        check(mdb_txn_renew(reader))
        defer { mdb_txn_reset(reader) }
        var cursor: OpaquePointer?
        check(mdb_cursor_open(reader, table, &cursor))
        defer { mdb_cursor_close(cursor) }
        var key = MDB_val()
        var data = MDB_val()
        var total = 0
        while mdb_cursor_get(cursor, &key, &data, MDB_NEXT) == 0 {
            total += consume(
                Array(UnsafeRawBufferPointer(start: data.mv_data, count: data.mv_size)))
        }
        return total
    }

    func countKeys(prefix: String) -> Int {
        check(mdb_txn_renew(reader))
        defer { mdb_txn_reset(reader) }
        var cursor: OpaquePointer?
        check(mdb_cursor_open(reader, table, &cursor))
        defer { mdb_cursor_close(cursor) }
        var count = 0
        _ = with(prefix) { key in
            while mdb_cursor_get(cursor, &key, nil, count == 0 ? MDB_SET_RANGE : MDB_NEXT) == 0,
                case let name = Array(
                    UnsafeRawBufferPointer(start: key.mv_data, count: key.mv_size)),
                name.starts(with: prefix.utf8)
            {
                count += consume(name).signum()
            }
            return 0
        }
        return count
    }

    func remove(_ keys: [UInt64]) {
        change { transaction in
            for key in keys { check(with(key) { mdb_del(transaction, table, &$0, nil) }) }
        }
    }

    /// Replaces the file with a compacted copy, since LMDB never shrinks it.
    func compact() {
        let copy = open(directory + "/copy", O_WRONLY | O_CREAT, 0o600)
        check(mdb_env_copyfd2(environment, copy, UInt32(MDB_CP_COMPACT)))
        let isDone =
            fdatasync(copy) == 0 && rename(directory + "/copy", directory + "/data.mdb") == 0
        require(isDone, "LMDB: the copy failed with errno \(errno)")
        Glibc.close(copy)
    }

    func close() {
        mdb_txn_abort(reader)
        mdb_env_close(environment)
    }

    private func change(_ body: (OpaquePointer?) -> Void) {
        var transaction: OpaquePointer?
        check(mdb_txn_begin(environment, nil, 0, &transaction))
        body(transaction)
        check(mdb_txn_commit(transaction))
    }

    private func with(_ key: UInt64, _ body: (inout MDB_val) -> Int32) -> Int32 {
        guard !names.areStrings else { return with(names.text(key), body) }
        var key = key
        return withUnsafeMutableBytes(of: &key) {
            var name = MDB_val(mv_size: $0.count, mv_data: $0.baseAddress)
            return body(&name)
        }
    }

    private func with(_ key: String, _ body: (inout MDB_val) -> Int32) -> Int32 {
        var key = key
        return key.withUTF8 {
            var name = MDB_val(mv_size: $0.count, mv_data: .init(mutating: $0.baseAddress))
            return body(&name)
        }
    }

    private func check(_ code: Int32) {
        require(code == 0, "LMDB: \(String(cString: mdb_strerror(code)))")
    }
}
