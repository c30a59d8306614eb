import CLMDB
import Glibc
import Locks

/// The outcome of `mdb_txn_begin` for a write transaction.
@safe struct BegunWrite {
    let code: CInt
    let raw: OpaquePointer?

    /// Begins a write transaction, blocking while another thread or process holds the write lock.
    init(_ handle: EnvironmentHandle) {
        var begun: OpaquePointer?
        code = unsafe mdb_txn_begin(handle.raw, nil, 0, &begun)
        unsafe raw = begun
    }
}

/// A write transaction with a timeout on LMDB's write lock.
///
/// LMDB has no such timeout, and a transaction belongs to the thread that began it. The transaction
/// therefore runs on a dedicated thread, which the caller abandons on timeout. That thread ends
/// when the process holding the lock ends its transaction or exits.
final class TimedWrite {
    private enum Phase { case starting, waiting, running, abandoned }

    private let handle: EnvironmentHandle
    /// Keeps the environment open for an abandoned thread.
    private let lockFile: LockFile
    private let phase = Mutex(Phase.starting)
    /// The caller's closure.
    ///
    /// It needs no lock: the dedicated thread reads it only in the `running` phase, while the
    /// caller waits to join that thread.
    private var body: ((BegunWrite) -> Void)?

    private init(_ handle: EnvironmentHandle, _ lockFile: LockFile) {
        self.handle = handle
        self.lockFile = lockFile
    }

    /// Calls `body` with a write transaction, or returns without calling it if the write lock is
    /// not acquired within ``LockFile/timeout``.
    static func run(
        in handle: EnvironmentHandle, lockFile: LockFile, _ body: (BegunWrite) -> Void
    ) {
        withoutActuallyEscaping(body) { body in
            let write = TimedWrite(handle, lockFile)
            write.body = body
            defer { write.body = nil }
            var thread = pthread_t()
            let context = unsafe Unmanaged.passRetained(write)
            let code = unsafe pthread_create(
                &thread, nil,
                { context in
                    guard let context = unsafe context else { return nil }
                    unsafe Unmanaged<TimedWrite>.fromOpaque(context).takeRetainedValue().main()
                    return nil
                }, context.toOpaque())
            guard code == 0 else {
                // If no thread can be created, wait without a timeout rather than fail the write.
                unsafe context.release()
                return body(BegunWrite(handle))
            }
            if write.waitForLock() {
                pthread_join(thread, nil)
            } else {
                pthread_detach(thread)
            }
        }
    }

    private func main() {
        phase.withLock { $0 = .waiting }
        let begun = BegunWrite(handle)
        let isWanted = phase.withLock { phase in
            if phase == .waiting { phase = .running }
            return phase == .running
        }
        if isWanted {
            body?(begun)
        } else if let raw = unsafe begun.raw {
            unsafe mdb_txn_abort(raw)
        }
    }

    /// Waits for the dedicated thread to get the write lock; on timeout, abandons the thread and
    /// returns `false`.
    private func waitForLock() -> Bool {
        while phase.withLock({ $0 == .starting }) { usleep(50) }
        let deadline = ContinuousClock.now + LockFile.timeout
        while phase.withLock({ $0 == .waiting }), ContinuousClock.now < deadline { usleep(100) }
        return phase.withLock { phase in
            if phase == .waiting { phase = .abandoned }
            return phase == .running
        }
    }
}
