import Glibc
import Synchronization

/// The current `MDB_env` of an ``Environment``, and its readers.
///
/// It is replaced whenever the file is reopened, and is protected by `Environment.opening`.
struct Opening: Sendable {
    let handle: EnvironmentHandle
    let isWritable: Bool
    /// Detects failed syncs; `nil` unless the file is open for writing.
    let syncDetector: SyncFailureDetector?
    /// Predicts whether a lookup would wait for the disk; `nil` if unneeded or unavailable.
    var trees: MappedTrees?
    /// Counts the reopenings, to distinguish current readers from those of the previous handle.
    private(set) var number: UInt32 = 0
    /// The pool of reset read transactions.
    private(set) var idle: [ReaderHandle] = []
    private var busy = 0
    /// The previous handle, which stays open until its last reader has finished.
    private(set) var former: EnvironmentHandle?
    private var late = 0

    init(handle: EnvironmentHandle, isWritable: Bool, syncDetector: SyncFailureDetector?) {
        self.handle = handle
        self.isWritable = isWritable
        self.syncDetector = syncDetector
    }

    /// Registers a reader, and takes a transaction from the pool if there is one.
    mutating func enter() -> (idle: ReaderHandle?, handle: EnvironmentHandle, number: UInt32) {
        busy += 1
        return (idle.popLast(), handle, number)
    }

    /// Registers a reader that uses no transaction, provided that the file is open read-only.
    mutating func enterIfResting() -> (trees: MappedTrees, number: UInt32)? {
        guard !isWritable, let trees else { return nil }
        busy += 1
        return (trees, number)
    }

    /// Unregisters a reader and returns its transaction to the pool.
    ///
    /// Returns `false` if the transaction belongs to the previous handle. The caller must then
    /// abort the transaction and call `leave`.
    mutating func keep(_ reader: ReaderHandle) -> Bool {
        guard reader.opening == number else { return false }
        idle.append(reader)
        busy -= 1
        return true
    }

    /// Unregisters a reader whose transaction has ended.
    mutating func leave(_ opening: UInt32) {
        if opening == number { busy -= 1 } else { late -= 1 }
    }

    /// Switches to `next`, and returns the pooled transactions for the caller to abort.
    mutating func replace(with next: Opening) -> [ReaderHandle] {
        let old = self
        self = next
        number = old.number &+ 1
        former = old.handle
        late = old.busy
        return old.idle
    }

    /// Removes and returns the previous handle, for the caller to close.
    ///
    /// While that handle still has readers, returns no handle and sets `isLate`.
    mutating func takeFormer() -> (former: EnvironmentHandle?, isLate: Bool) {
        guard late == 0 else { return (nil, true) }
        defer { former = nil }
        return (former, false)
    }
}

/// The `MDB_env`.
///
/// Unchecked: LMDB is thread-safe except for `mdb_env_set_mapsize`, which runs with the `Gate` held
/// exclusively, and `mdb_env_close`, which runs only after the handle's last use.
@safe struct EnvironmentHandle: @unchecked Sendable {
    let raw: OpaquePointer
}

/// A read transaction.
///
/// Unchecked: with `MDB_NOTLS` it may move between threads; `Opening` hands it to one at a time.
@safe struct ReaderHandle: @unchecked Sendable {
    let raw: OpaquePointer
    /// The `number` of the ``Opening`` in which the transaction was created.
    let opening: UInt32
}

/// Detects failed syncs of a file through a separate descriptor.
///
/// LMDB returns the same code for a harmless short write and for a failed sync. The kernel reports
/// a writeback error once to every open descriptor, so syncing this one distinguishes the two.
final class SyncFailureDetector: Sendable {
    private let descriptor: CInt
    private let hasFailed = Atomic(false)

    init(path: String) throws(LMDBError) {
        descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw LMDBError(code: errno, call: "open", path: path) }
    }

    deinit { close(descriptor) }

    /// Whether any sync has failed since the descriptor was opened.
    var sawFailure: Bool {
        if fdatasync(descriptor) != 0 { hasFailed.store(true, ordering: .relaxed) }
        return hasFailed.load(ordering: .relaxed)
    }
}
