public import Raft
import Platform
import Locks

/// The thread that writes the Raft log, committing the queued batches together.
///
/// - Completions run on this thread, exactly once and in the order of the calls.
/// - If the disk is full, the thread frees reserved space, compacts the log and retries once.
/// - Any other failure, or a failed retry, is fatal: all later calls fail with the same error. The
///   node must then stop without sending the messages that waited for the write.
public final class RaftStorageThread: Sendable {
    /// The maximum number of queued calls; exceeding it is fatal.
    public static let queueLimit = 4096
    /// The maximum number of batches in one commit.
    public static let mergedBatches = 256
    /// The maximum payload size of one commit, unless it has only one batch.
    public static let mergedBytes = 8 << 20

    /// The completion of a call.
    public typealias Completion<R> = @Sendable (Result<R, RaftLogError>) -> Void

    private enum Job: Sendable {
        case batch(PersistBatch, Completion<Void>)
        case call(@Sendable () -> Void)
    }

    private struct Shared {
        var jobs: [Job] = []
        var isDraining = false
        var isClosed = false
        var failure: RaftLogError?
    }

    /// The Raft log; only the storage thread may write to it.
    public let log: RaftLog
    private let lane: WorkerPool
    private let ballast: Ballast
    private let shared = Mutex(Shared())

    /// Starts the thread.
    public init(_ log: RaftLog, name: String = "raft-log") {
        self.log = log
        lane = WorkerPool(name: name, count: 1)
        let ballast = Ballast(log.directory)
        self.ballast = ballast
        lane.submit { ballast.make() }
    }

    /// The fatal error that stopped all writes, if any.
    public var failure: RaftLogError? { shared.withLock { $0.failure } }

    /// Queues a batch for a durable write, in submission order; see ``RaftLog/persist(_:)``.
    ///
    /// A refused batch is fatal too, because the caller's log then differs from the one on disk.
    public func submit(_ batch: PersistBatch, completion: @escaping Completion<Void>) {
        enqueue(.batch(batch, completion)) { completion(.failure($0)) }
    }

    /// Saves a snapshot and compacts the log, like ``RaftLog/saveSnapshot(_:compactTo:)``.
    ///
    /// The work is split into short steps, so that queued batches can be written in between.
    public func saveSnapshot(
        _ snapshot: Snapshot, compactTo index: LogIndex, completion: @escaping Completion<LogIndex>
    ) {
        save(snapshot, stagingFrom: snapshot.pages.isEmpty ? nil : 0, to: index, completion)
    }

    private func save(
        _ snapshot: Snapshot, stagingFrom page: UInt64?, to index: LogIndex,
        _ completion: @escaping Completion<LogIndex>
    ) {
        if let page {
            return run({ log throws(RaftLogError) in try log.stagePages(of: snapshot, from: page) })
            {
                [self] result in
                switch result {
                case .success(let next): save(snapshot, stagingFrom: next, to: index, completion)
                case .failure(let error): completion(.failure(error))
                }
            }
        }
        run(
            { log throws(RaftLogError) in
                // A newer snapshot from the leader may have been installed between the steps.
                let isStale = snapshot.pages.isEmpty ? false : try log.supersedes(snapshot)
                if !isStale { try log.save(snapshot) }
                return try log.compactOnce(to: index)
            },
            completion: { [self] result in
                ballast.make(for: snapshot.pageBytes)
                continueCompaction(result, to: index, completion)
            })
    }

    private func continueCompaction(
        _ result: Result<(first: LogIndex, isDone: Bool), RaftLogError>, to index: LogIndex,
        _ completion: @escaping Completion<LogIndex>
    ) {
        if case .success((_, false)) = result {
            return run(
                { log throws(RaftLogError) in try log.compactOnce(to: index) },
                completion: { [self] in continueCompaction($0, to: index, completion) })
        }
        completion(result.map(\.first))
    }

    /// Queues an arbitrary operation on the log.
    ///
    /// If the log refuses the operation, the error goes to `completion` and is not fatal.
    public func run<R: Sendable>(
        _ body: @escaping @Sendable (RaftLog) throws(RaftLogError) -> R,
        completion: @escaping Completion<R>
    ) {
        let job = Job.call { [self] in
            let result = attempt { () throws(RaftLogError) in try body(log) }
            if case .failure(let error) = result, error.isFatal { fail(error) }
            completion(result)
        }
        enqueue(job) { completion(.failure($0)) }
    }

    /// Finishes the queued work, stops the thread and closes the log.
    ///
    /// Blocks. Later calls fail.
    public func close() {
        shared.withLock { $0.isClosed = true }
        lane.shutdown()
        log.close()
    }
}

extension RaftStorageThread {
    private func enqueue(_ job: Job, orElse refuse: (RaftLogError) -> Void) {
        enum Outcome { case queued(starts: Bool), refused(RaftLogError) }
        let outcome = shared.withLock { shared -> Outcome in
            if shared.isClosed { return .refused(.refused(path: log.directory, reason: "closed")) }
            guard shared.jobs.count < Self.queueLimit else {
                let error = RaftLogError.tooLarge(
                    path: log.directory, what: "the write queue", size: shared.jobs.count + 1,
                    limit: Self.queueLimit)
                shared.failure = shared.failure ?? error
                return .refused(error)
            }
            shared.jobs.append(job)
            defer { shared.isDraining = true }
            return .queued(starts: !shared.isDraining)
        }
        switch outcome {
        case .refused(let error): refuse(error)
        case .queued(true): lane.submit { self.drain() }
        case .queued(false): break
        }
    }

    private func drain() {
        while let jobs = take() {
            if case .call(let body) = jobs[0] {
                body()
                continue
            }
            var batches: [PersistBatch] = []
            var completions: [Completion<Void>] = []
            for case .batch(let batch, let completion) in jobs {
                batches.append(batch)
                completions.append(completion)
            }
            let result = attempt { () throws(RaftLogError) in try log.persist(batches) }
            if case .failure(let error) = result { fail(error) }
            for completion in completions { completion(result) }
        }
    }

    /// Dequeues the next call, or the next batches to commit together.
    private func take() -> [Job]? {
        shared.withLock { shared in
            var count = 0
            var bytes = 0
            for job in shared.jobs {
                guard case .batch(let batch, _) = job, count < Self.mergedBatches else { break }
                bytes += batch.payloadBytes
                if count > 0, bytes > Self.mergedBytes { break }
                count += 1
            }
            guard !shared.jobs.isEmpty else {
                shared.isDraining = false
                return nil
            }
            let taken = Array(shared.jobs.prefix(max(1, count)))
            shared.jobs.removeFirst(taken.count)
            return taken
        }
    }

    /// Runs a write; if the disk is full, frees space and retries once.
    private func attempt<R>(
        _ body: () throws(RaftLogError) -> R
    ) -> Result<R, RaftLogError> {
        if let failure { return .failure(failure) }
        do throws(RaftLogError) {
            return .success(try body())
        } catch {
            guard case .diskFull = error else { return .failure(error) }
        }
        makeRoom()
        return Result { () throws(RaftLogError) in try body() }
    }

    private func makeRoom() {
        _ = ballast.free()
        var isDone = false
        while !isDone {
            // The loop terminates, because every round but the last removes entries. Errors are
            // ignored here, because the retried write reports them.
            isDone = (try? log.compactOnce(to: .max))?.isDone ?? true
        }
    }

    private func fail(_ error: RaftLogError) {
        shared.withLock { $0.failure = $0.failure ?? error }
    }
}

extension PersistBatch {
    /// The approximate number of bytes to write.
    fileprivate var payloadBytes: Int {
        entries.reduce(snapshot.map { $0.state.count + $0.pageBytes } ?? 0) {
            $0 + $1.payload.count
        }
    }
}

extension RaftLogError {
    /// Whether the error is fatal, because the disk is full or its contents are uncertain.
    fileprivate var isFatal: Bool {
        switch self {
        case .diskFull, .database, .disk, .damaged: true
        default: false
        }
    }
}
