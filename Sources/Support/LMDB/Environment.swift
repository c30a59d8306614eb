import CLMDB
import Glibc
import Locks

/// An open LMDB data file and its lock file (`<path>-lock`).
///
/// A process can open each file only once. Rules for callers:
///
/// - Every transaction is a synchronous closure. A write must begin and end on one OS thread, or
///   LMDB's lock is never released. A long read makes the file grow.
/// - A commit is durable when `write` returns. `MDB_NOSYNC` and similar flags are never used.
/// - LMDB has no page checksums, so store a checksum in every important value.
/// - Values are only 2-byte aligned and are invalid after the transaction, so copy them out with
///   unaligned loads.
/// - Only one process should write, under an external lock. Do not open the data or lock file by
///   other means: closing that descriptor drops LMDB's locks.
/// - Do not use an environment on a network file system or across `fork`.
public final class Environment: Sendable {
    /// How to open an environment.
    public struct Options: Sendable {
        /// The initial map size in bytes, which uses only address space, not memory or disk.
        public var mapSize = 1 << 30
        /// The size up to which the map may grow by doubling.
        public var maxMapSize = 1 << 42
        /// The names of up to 64 tables; if empty, the environment has only the table `main`.
        public var tables: [String] = []
        /// The maximum number of concurrent read transactions across all processes.
        public var maxReaders = 254
        /// Open without writing; the file must exist.
        public var readOnly = false
        /// Create the file if it is missing or empty.
        public var createIfMissing = true
        /// Tell the kernel not to read ahead: for maps larger than memory.
        public var randomAccess = false
        /// Verify every page's structure on opening, so that corruption cannot crash the process.
        public var verifiesPages = false
        /// Let the file rest (stay open read-only) before the first write and after `rest()`.
        ///
        /// A resting file uses one descriptor instead of four. Use this only if no other process
        /// writes to the file. A write nested in a read can deadlock until the one-minute timeout.
        public var restsBetweenWrites = false
        /// How other processes that open the file are treated.
        package var role = Role.peer
        /// Creates the default options with the given tables.
        public init(tables: [String] = []) { self.tables = tables }
    }

    /// The path of the data file, with symlinks resolved.
    public let path: String
    let options: Options
    let gate = Gate()
    /// The current LMDB handle and its readers; hold `gate` in shared mode to replace the handle.
    let opening: Mutex<Opening>
    /// The number of pending writes, during which ``rest()`` must not make the file read-only.
    let writers = Mutex(0)
    /// Serializes writes in the ``Role/owner`` role, and tracks the oldest snapshot being read.
    let ownerWrite = Mutex<PinnedSnapshot?>(nil)
    /// The current map size in bytes.
    let mapBytes: Atomic<Int>
    /// The thread inside a write closure, 0 for none.
    let writer = Atomic<UInt>(0)
    /// Why writes are refused after a failed commit.
    let writeFault = Mutex<String?>(nil)
    private let isFinished = Atomic<Bool>(false)
    /// LMDB's table handles, which stay the same when the file is reopened.
    let dbis: [UInt32]
    private let tables: [String: Table]
    private let mainTable: Table

    /// How long closing, reopening or growing the map waits for open transactions.
    static let timeoutMilliseconds = 60_000

    /// Opens, or creates, the environment in the file `path` and opens its tables.
    ///
    /// A new file and its directory entry are durable on return. Throws `.alreadyOpen`,
    /// `.truncated`, `.invalid`, `.notFound` (for a missing table in a read-only environment) or a
    /// system error.
    public init(path: String, options: Options = Options()) throws(LMDBError) {
        try LinkedLibrary.check()
        let realPath = try Registry.realPath(path)
        guard Registry.claim(realPath) else { throw .alreadyOpen(path: realPath) }
        do throws(LMDBError) {
            let exists = try FileCheck.verify(realPath, allPages: options.verifiesPages)
            guard exists || (options.createIfMissing && !options.readOnly) else {
                throw LMDBError(code: ENOENT, call: "open", path: realPath)
            }
            let serial = Registry.nextSerial()
            let (opened, dbis) = try OpenedEnvironment.open(
                realPath, options, rests: exists && options.restsBetweenWrites)
            if !exists { try opened.syncNewFile() }
            var tables: [String: Table] = [:]
            for (name, dbi) in zip(options.tables, dbis) {
                tables[name] = Table(dbi: dbi, owner: serial)
            }
            self.tables = tables
            self.dbis = dbis
            mainTable = Table(dbi: 1, owner: serial)
            mapBytes = Atomic(try opened.mapBytes())
            opening = Mutex(opened.release())
        } catch {
            Registry.release(realPath)
            throw error
        }
        self.path = realPath
        self.options = options
    }

    deinit { finish() }

    /// The table of this name; throws `.notFound` unless it is named in the options.
    public func table(_ name: String) throws(LMDBError) -> Table {
        guard let table = tables[name] else {
            throw .notFound(.init(call: "table \(name)", path: path))
        }
        return table
    }

    /// LMDB's unnamed table, which is cheaper to access than a named one.
    ///
    /// If there are named tables, it stores their metadata and must not be written to.
    public var main: Table { mainTable }

    /// Waits for open transactions and closes the environment.
    ///
    /// New transactions throw `.closed`. Never call this inside a transaction. If the wait exceeds
    /// a minute, the file is closed when the environment is released instead. Closing twice is
    /// harmless.
    public func close() {
        precondition(
            !isWriting, "Environment.close() inside a write transaction would wait for itself")
        if gate.close(milliseconds: Self.timeoutMilliseconds) { finish() }
    }

    /// Whether the calling thread is inside a write closure of this environment.
    var isWriting: Bool { writer.load(ordering: .relaxed) == UInt(pthread_self()) }

    /// Closes the handles; no transaction may be open.
    private func finish() {
        guard !isFinished.exchange(true, ordering: .acquiringAndReleasing) else { return }
        let last = opening.withLock { $0 }
        for reader in last.idle { unsafe mdb_txn_abort(reader.raw) }
        last.former?.close()
        last.handle.close()
        Registry.release(path)
    }
}
