import Raft
import RaftLog

/// The interface of the thread that writes a node's log, which lets tests inject delays and
/// failures.
protocol NodeStorage: Sendable {
    /// The log, to be read before the first write.
    var log: RaftLog { get }
    /// Persists a batch; completions run in order on the storage thread.
    func submit(
        _ batch: PersistBatch,
        completion: @escaping @Sendable (Result<Void, RaftLogError>) -> Void)
    /// Persists a snapshot and compacts the log; `completion` receives the first remaining index.
    func saveSnapshot(
        _ snapshot: Snapshot, compactTo: LogIndex,
        completion: @escaping @Sendable (Result<LogIndex, RaftLogError>) -> Void)
    /// Runs `body` on the storage thread.
    func run<R: Sendable>(
        _ body: @escaping @Sendable (RaftLog) throws(RaftLogError) -> R,
        completion: @escaping @Sendable (Result<R, RaftLogError>) -> Void)
    /// Finishes the queued work, stops the thread and closes the log, blocking until done.
    func close()
}

extension RaftStorageThread: NodeStorage {}
