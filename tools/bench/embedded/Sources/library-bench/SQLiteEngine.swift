import CSQLite
import Foundation

/// One connection in WAL mode with prepared statements; the second tuning maps the file.
final class SQLiteEngine: BlockingEngine, @unchecked Sendable {
    // `@unchecked`: writers hold `writing`, and nothing else runs concurrently.
    static let name = "SQLite"
    static let tunings = 2

    private let writing = NSLock()
    private var database: OpaquePointer?
    private let names: Keys
    private var insert, select, range: OpaquePointer?

    init(directory: String, valueSize: Int, keys: Keys, tuning: Int) {
        names = keys
        check(sqlite3_open(directory + "/values.db", &database))
        run(
            """
            pragma page_size = \(valueSize < 4096 ? 4096 : 16384);
            pragma locking_mode = exclusive;
            pragma journal_mode = wal;
            pragma synchronous = full;
            pragma secure_delete = off;
            pragma cache_size = -65536;
            pragma mmap_size = \(tuning == 0 ? 0 : 1 << 30);
            create table if not exists blobs (key \(keys.areStrings ? "text" : "integer") primary key, value blob);
            """)
        insert = prepare("insert into blobs values (?, ?)")
        select = prepare("select value from blobs where key = ?")
        range = prepare("select key from blobs where key >= ?1 and key < ?1 || '~' order by key")
    }

    func write(_ value: [UInt8], at keys: Range<UInt64>) {
        writing.lock()
        defer { writing.unlock() }
        if keys.count > 1 { run("begin") }
        value.withUnsafeBytes { bytes in
            for key in keys {
                bind(key, to: insert)
                sqlite3_bind_blob(insert, 2, bytes.baseAddress, Int32(bytes.count), nil)
                check(sqlite3_step(insert), is: SQLITE_DONE)
                sqlite3_reset(insert)
            }
        }
        if keys.count > 1 { run("commit") }
    }

    func get(_ key: UInt64) -> [UInt8] {
        defer { sqlite3_reset(select) }
        bind(key, to: select)
        return sqlite3_step(select) == SQLITE_ROW ? blob(of: select) : []
    }

    func scan() -> Int {
        let all = prepare("select value from blobs order by key")
        defer { sqlite3_finalize(all) }
        var total = 0
        while sqlite3_step(all) == SQLITE_ROW { total += consume(blob(of: all)) }
        return total
    }

    func remove(_ keys: [UInt64]) {
        let delete = prepare("delete from blobs where key = ?")
        defer { sqlite3_finalize(delete) }
        run("begin")
        for key in keys {
            bind(key, to: delete)
            check(sqlite3_step(delete), is: SQLITE_DONE)
            sqlite3_reset(delete)
        }
        run("commit")
    }

    func countKeys(prefix: String) -> Int {
        defer { sqlite3_reset(range) }
        bind(prefix, to: range)
        var count = 0
        while sqlite3_step(range) == SQLITE_ROW { count += consume(blob(of: range)).signum() }
        return count
    }

    func compact() { run("vacuum") }

    func close() {
        sqlite3_finalize(insert)
        sqlite3_finalize(select)
        sqlite3_finalize(range)
        check(sqlite3_close(database))
    }

    private func bind(_ key: UInt64, to statement: OpaquePointer?) {
        guard !names.areStrings else { return bind(names.text(key), to: statement) }
        sqlite3_bind_int64(statement, 1, Int64(key))
    }

    private func bind(_ text: String, to statement: OpaquePointer?) {
        let copiesText = unsafeBitCast(-1, to: sqlite3_destructor_type.self)
        sqlite3_bind_text(statement, 1, text, -1, copiesText)
    }

    private func blob(of statement: OpaquePointer?) -> [UInt8] {
        let start = sqlite3_column_blob(statement, 0)
        return Array(
            UnsafeRawBufferPointer(start: start, count: Int(sqlite3_column_bytes(statement, 0))))
    }

    private func prepare(_ text: String) -> OpaquePointer? {
        var statement: OpaquePointer?
        check(sqlite3_prepare_v2(database, text, -1, &statement, nil))
        return statement
    }

    private func run(_ text: String) { check(sqlite3_exec(database, text, nil, nil, nil)) }

    private func check(_ code: Int32, is expected: Int32 = SQLITE_OK) {
        require(code == expected, "SQLite: \(String(cString: sqlite3_errstr(code)))")
    }
}
