import Locks
import Platform

/// The threads on which one directory's async calls wait for the disk.
///
/// They start on demand, so a server, which has its own, pays nothing for them.
final class ReaderThreads: Sendable {
    /// The number of reads that can wait for the disk at once.
    static let maximumCount = 16

    private let started = Mutex<WorkerPool?>(nil)

    var pool: WorkerPool {
        started.withLock { started in
            let pool = started ?? WorkerPool(name: "values", upTo: Self.maximumCount)
            started = pool
            return pool
        }
    }

    /// Lets the threads end once they have finished their jobs; later jobs run on the caller's thread.
    func release() {
        _ = started.withLock { exchange(&$0, with: WorkerPool(name: "values", count: 0)) }
    }
}

extension WorkerPool {
    /// Runs blocking work on the pool, and words its error for an embedding program.
    func perform<Value: Sendable>(
        _ work: @escaping @Sendable () throws(NeedleError) -> Value
    ) async throws(NeedleError) -> Value {
        let result: Result<Value, NeedleError> = await withCheckedContinuation { waiter in
            submit { waiter.resume(returning: Result(catching: work)) }
        }
        return try result.mapError(\.forEmbedder).get()
    }

    /// Runs work that may take minutes on a thread of its own, so that it delays no read.
    static func performAlone<Value: Sendable>(
        _ name: String, _ work: @escaping @Sendable () throws(NeedleError) -> Value
    ) async throws(NeedleError) -> Value {
        let thread = WorkerPool(name: name, count: 1)
        defer { withExtendedLifetime(thread) {} }
        return try await thread.perform(work)
    }
}
