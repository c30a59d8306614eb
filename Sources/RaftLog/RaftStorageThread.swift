public import Raft
import Platform
import Synchronization

/// The one thread that writes a log: what queues up during a commit shares the next one.
///
/// - Completions run on that thread, each exactly once, in the order of the calls.
/// - A full disk is given room (a ballast file goes, the log is compacted) and the write repeated
///   once. Every other failure, and a disk that stays full, is final: nothing is written or
///   repeated after it, every later completion gets it. What was to be sent after the write must
///   then never be sent, so the node has to end.
public final class RaftStorageThread: Sendable {
    /// Calls that may wait; one more is a failure.
    public static let queueLimit = 4096
    /// Batches that share a commit, at most.
    public static let mergedBatches = 256
    /// Bytes of payload that share a commit, at most; one batch may have more.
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

    /// The log; only this thread writes it from now on.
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

    /// Why nothing more is written; `nil` while all is well.
    public var failure: RaftLogError? { shared.withLock { $0.failure } }

    /// Makes a batch durable after all before it; see ``RaftLog/persist(_:)``.
    ///
    /// A refusal is final too: the caller's log is no longer the one on disk.
    public func submit(_ batch: PersistBatch, completion: @escaping Completion<Void>) {
        enqueue(.batch(batch, completion)) { completion(.failure($0)) }
    }

    /// Saves a snapshot and compacts, batches going in between; see
    /// ``RaftLog/saveSnapshot(_:compactTo:)``.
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
                // A leader's snapshot may have been installed between the rounds.
                let isStale = snapshot.pages.isEmpty ? false : try log.supersedes(snapshot)
                if !isStale { try log.save(snapshot) }
                return try log.compactOnce(to: index)
            },
            completion: { [self] result in
                ballast.make(for: snapshot.pageBytes)
                goOn(result, to: index, completion)
            })
    }

    private func goOn(
        _ result: Result<(first: LogIndex, isDone: Bool), RaftLogError>, to index: LogIndex,
        _ completion: @escaping Completion<LogIndex>
    ) {
        if case .success((_, false)) = result {
            return run(
                { log throws(RaftLogError) in try log.compactOnce(to: index) },
                completion: { [self] in goOn($0, to: index, completion) })
        }
        completion(result.map(\.first))
    }

    /// Runs a change of the log, such as a pledge, in its turn.
    ///
    /// A refusal is the caller's to deal with, not final.
    public func run<R: Sendable>(
        _ body: @escaping @Sendable (RaftLog) throws(RaftLogError) -> R,
        completion: @escaping Completion<R>
    ) {
        let job = Job.call { [self] in
            let result = attempt { () throws(RaftLogError) in try body(log) }
            if case .failure(let error) = result, error.isFinal { fail(error) }
            completion(result)
        }
        enqueue(job) { completion(.failure($0)) }
    }

    /// Does what is queued, ends the thread and closes the log.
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

    /// The next call, or the next batches that share a commit.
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

    /// Runs a write; a full disk gets room and one more try.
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
            // Ends: every round but the last removes entries. If it fails the write fails too.
            isDone = (try? log.compactOnce(to: .max))?.isDone ?? true
        }
    }

    private func fail(_ error: RaftLogError) {
        shared.withLock { $0.failure = $0.failure ?? error }
    }
}

extension PersistBatch {
    /// Bytes that have to be written, about.
    fileprivate var payloadBytes: Int {
        entries.reduce(snapshot.map { $0.state.count + $0.pageBytes } ?? 0) {
            $0 + $1.payload.count
        }
    }
}

extension RaftLogError {
    /// Whether what is on disk is uncertain, or nothing can be written any more.
    fileprivate var isFinal: Bool {
        switch self {
        case .diskFull, .database, .disk, .damaged: true
        default: false
        }
    }
}
