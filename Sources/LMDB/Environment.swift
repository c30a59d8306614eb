import CLMDB
import Glibc
import Synchronization

/// One LMDB data file, opened once per process; its lock file lies beside it (`<path>-lock`).
///
/// Rules, and what breaking them costs:
/// - Every transaction is a synchronous closure. A write transaction must begin and end on one OS
///   thread, or LMDB's lock stays taken for ever; a read transaction kept open makes the file grow.
/// - A commit is durable when `write` returns: `MDB_NOSYNC` and its kin are never used.
/// - LMDB keeps no checksums of its pages: store a checksum in every value that matters.
/// - Values are aligned to 2 bytes only and die with the transaction: load unaligned, copy.
/// - Only one process should write. Take a lock of your own before opening, and never open the data
///   or the lock file by other means meanwhile: closing that descriptor drops LMDB's locks.
/// - Never on a network file system, never across `fork`.
public final class Environment: Sendable {
    /// How to open an environment.
    public struct Options: Sendable {
        /// Bytes the map starts with; address space only, not memory or disk.
        public var mapSize = 1 << 30
        /// Bytes the map may grow to by doubling.
        public var maxMapSize = 1 << 42
        /// Names of the tables, at most 64.
        ///
        /// Empty: the environment has the one table `main`.
        public var tables: [String] = []
        /// Read transactions that may be open at the same time, over all processes.
        public var maxReaders = 254
        /// Open without writing; the file must exist.
        public var readOnly = false
        /// Make the file when it is missing or empty.
        public var createIfMissing = true
        /// Tell the kernel not to read ahead: for maps larger than memory.
        public var randomAccess = false
        /// Verify the structure of every page before the file is mapped: for small files whose damage must
        /// not end the process.
        public var verifiesPages = false
        /// Hold the file open for reading only, with one descriptor in place of four, until
        /// something is written and again after `rest`.
        ///
        /// For files that only this process writes to. A write inside a read of such a file would
        /// wait for itself, a minute long.
        public var restsBetweenWrites = false
        /// How other processes that open the file are treated.
        package var role = Role.peer
        /// The usual choices, with these tables.
        public init(tables: [String] = []) { self.tables = tables }
    }

    /// The data file with links resolved.
    public let path: String
    let options: Options
    let gate = Gate()
    /// The file as it is open now; changes only while the one who does so is inside the gate.
    let opening: Mutex<Opening>
    /// Write transactions that want the file open for writing; see `rest`.
    let writers = Mutex(0)
    /// Held by the one write transaction of an owner; the value is what readers hold back.
    let ownerWrite = Mutex<PinnedSnapshot?>(nil)
    /// Bytes of the map; changes only while nobody is inside the gate.
    let mapBytes: Atomic<Int>
    /// The thread inside a write closure, 0 for none.
    let writer = Atomic<UInt>(0)
    /// Why writes are refused after a failed commit.
    let writeFault = Mutex<String?>(nil)
    private let isFinished = Atomic<Bool>(false)
    /// LMDB's handles of the tables, the same in every opening.
    let dbis: [UInt32]
    private let tables: [String: Table]
    private let mainTable: Table

    /// How long `close` waits for transactions, and growth for readers, in milliseconds.
    static let timeoutMilliseconds = 60_000

    /// Opens, or creates, the environment in the file `path` and opens its tables.
    ///
    /// When it returns, a new file and its directory entry are durable. Throws `.alreadyOpen`,
    /// `.truncated`, `.invalid`, `.notFound` (a table of a read-only environment) or what the
    /// operating system says.
    public init(path: String, options: Options = Options()) throws(LMDBError) {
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
            if !exists { try opened.makeBirthDurable() }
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

    /// The one table of an environment opened without names, a level cheaper to reach.
    ///
    /// Where tables are named it holds their records: do not write to it then.
    public var main: Table { mainTable }

    /// Closes: new transactions throw `.closed`, those under way are waited for.
    ///
    /// Never call it inside a transaction. Should a transaction outlast a minute, the file closes
    /// when the environment is released instead. Closing twice is harmless.
    public func close() {
        precondition(
            !isWriting, "Environment.close() inside a write transaction would wait for itself")
        if gate.close(milliseconds: Self.timeoutMilliseconds) { finish() }
    }

    /// Whether the calling thread is inside a write closure of this environment.
    var isWriting: Bool { writer.load(ordering: .relaxed) == UInt(pthread_self()) }

    /// Called when no transaction can be open any more.
    private func finish() {
        guard !isFinished.exchange(true, ordering: .acquiringAndReleasing) else { return }
        let last = opening.withLock { $0 }
        for reader in last.idle { unsafe mdb_txn_abort(reader.raw) }
        last.former?.close()
        last.handle.close()
        Registry.release(path)
    }
}
