import Glibc
import Synchronization

/// The file as it is open now, and who reads through it.
struct Opening: Sendable {
    let handle: EnvironmentHandle
    let isWritable: Bool
    /// Knows whether a sync failed; only where the file is open for writing.
    let witness: SyncWitness?
    /// `nil` where the map's address is not needed or not known.
    var trees: MappedTrees?
    /// Tells readers of this opening from those of the one before.
    private(set) var number: UInt32 = 0
    /// Read transactions that are reset and wait for their next use.
    private(set) var idle: [ReaderHandle] = []
    private var busy = 0
    /// What the file was open as before, until nobody reads through that any more.
    private(set) var former: EnvironmentHandle?
    private var late = 0

    init(handle: EnvironmentHandle, isWritable: Bool, witness: SyncWitness?) {
        self.handle = handle
        self.isWritable = isWritable
        self.witness = witness
    }

    /// Lets a reader in, with a transaction if one waits.
    mutating func enter() -> (idle: ReaderHandle?, handle: EnvironmentHandle, number: UInt32) {
        busy += 1
        return (idle.popLast(), handle, number)
    }

    /// Takes back the transaction of a reader that leaves; false if it must be ended first, as it
    /// belongs to the opening before.
    mutating func keep(_ reader: ReaderHandle) -> Bool {
        guard reader.opening == number else { return false }
        idle.append(reader)
        busy -= 1
        return true
    }

    /// Lets a reader out whose transaction has ended.
    mutating func leave(_ opening: UInt32) {
        if opening == number { busy -= 1 } else { late -= 1 }
    }

    /// Goes on with another opening; returns the transactions that wait, to be ended.
    mutating func replace(with next: Opening) -> [ReaderHandle] {
        let old = self
        self = next
        number = old.number &+ 1
        former = old.handle
        late = old.busy
        return old.idle
    }

    /// What the file was open as before, to be closed; `isLate` while somebody reads through it.
    mutating func takeFormer() -> (former: EnvironmentHandle?, isLate: Bool) {
        guard late == 0 else { return (nil, true) }
        defer { former = nil }
        return (former, false)
    }
}

/// The `MDB_env`.
///
/// Unchecked: LMDB lets threads share it, but for `mdb_env_set_mapsize` and `mdb_env_close`. The one
/// runs only while `Gate` keeps everybody out; the other when the owner is being released, or nobody
/// uses this opening any more.
@safe struct EnvironmentHandle: @unchecked Sendable {
    let raw: OpaquePointer
}

/// A read transaction.
///
/// Unchecked: with `MDB_NOTLS` it may move between threads; `Opening` hands it to one at a time.
@safe struct ReaderHandle: @unchecked Sendable {
    let raw: OpaquePointer
    /// The opening it belongs to.
    let opening: UInt32
}

/// Knows whether the system failed to bring pages of a file to the disk while this was open.
///
/// LMDB gives the same code for a short write, after which nothing is lost, and for a failed sync. The
/// system tells every open descriptor of a failed sync once, so one that nobody else syncs tells them
/// apart.
final class SyncWitness: Sendable {
    private let descriptor: CInt
    private let hasFailed = Atomic(false)

    init(path: String) throws(LMDBError) {
        descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw LMDBError(code: errno, call: "open", path: path) }
    }

    deinit { close(descriptor) }

    /// Whether a sync failed; stays so.
    var sawFailure: Bool {
        if fdatasync(descriptor) != 0 { hasFailed.store(true, ordering: .relaxed) }
        return hasFailed.load(ordering: .relaxed)
    }
}
