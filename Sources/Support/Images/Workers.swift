import Bytes
import Metrics
import Platform
import Locks

/// The pool of worker processes that resize and rotate a server's images.
///
/// The caller must not run more concurrent tasks than the `count` passed to the initializer.
final class Workers: Sendable {
    /// The size of the pieces in which a source is streamed to a worker.
    private static let pieceBytes: UInt64 = 1 << 20
    /// The size above which a result counts towards ``ImageLimits/liveResultBytes``.
    ///
    /// A smaller result takes no more memory than the buffer of an ordinary download.
    private static let largeResultBytes = 256 << 10

    private struct SourceTimedOut: Error {}

    let durations = SharedDurations()
    private let program: String
    private let limits: ImageLimits
    /// The threads that do blocking pipe I/O.
    ///
    /// A worker exits when the thread that spawned it ends.
    private let pool: WorkerPool
    private let idle = Mutex<[WorkerProcess]>([])
    private let library = Mutex<(failure: ImageFailure, until: ContinuousClock.Instant)?>(nil)
    /// Results that a cache, a connection or an upload may still refer to.
    private let largeResults = Mutex<[ByteBuffer]>([])

    init(count: Int, program: String, limits: ImageLimits) {
        self.program = program
        self.limits = limits
        pool = WorkerPool(name: "image", count: count)
    }

    /// The cached error from a recent failure to load libvips.
    var missingLibrary: ImageFailure? {
        library.withLock { $0.flatMap { .now < $0.until ? $0.failure : nil } }
    }

    func run(_ task: ImageTask, on source: ImageSource) async -> ImageOutcome {
        if let failure = missingLibrary { return .failed(failure) }
        guard source.length <= ImageLimits.sourceBytes else {
            let reason = "it has \(source.length) bytes; the limit is \(ImageLimits.sourceBytes)"
            return .failed(ImageFailure(.tooLarge, reason))
        }
        guard liveResultBytes < limits.liveResultBytes else { return .busy }
        let start = ContinuousClock.now
        defer { durations.add(since: start) }
        do {
            return try await exchange(WorkerRequest(task: task, length: Int(source.length)), source)
        } catch let failure as ImageFailure {
            if failure.kind == .unavailable {
                library.withLock { $0 = (failure, .now + limits.shortLifetime) }
            }
            return .failed(failure)
        } catch {
            return error is SourceTimedOut ? .busy : .unreadable(error)
        }
    }

    /// Runs one task on a worker process.
    ///
    /// On an error the worker is not reused, and dropping its last reference kills the process.
    private func exchange(
        _ request: WorkerRequest, _ source: ImageSource
    ) async throws -> ImageOutcome {
        let worker = try await pool.run { try self.worker(accepting: request) }
        try await send(source, to: worker)
        let outcome = try await pool.run { try worker.outcome(of: request) }
        if worker.taskCount < limits.tasksPerWorker { idle.withLock { $0.append(worker) } }
        if case .changed(let image) = outcome, image.bytes.readableBytes > Workers.largeResultBytes
        {
            largeResults.withLock { $0.append(image.bytes) }
        }
        return outcome
    }

    /// Blocks until an idle or new worker has accepted `request`, and returns that worker.
    private func worker(accepting request: WorkerRequest) throws(ImageFailure) -> WorkerProcess {
        // An idle worker may have been killed or stopped, so on failure retry with a new one.
        if let worker = idle.withLock({ $0.popLast() }), (try? worker.begin(request)) != nil {
            return worker
        }
        let worker = try WorkerProcess(program: program, timeout: limits.workerTimeout)
        try worker.begin(request)
        return worker
    }

    private func send(_ source: ImageSource, to worker: WorkerProcess) async throws {
        let (stream, pieces) = AsyncThrowingStream.makeStream(of: ByteBuffer.self)
        let timer = Task { [limits] in
            try await Task.sleep(for: limits.sourceTimeout)
            pieces.finish(throwing: SourceTimedOut())
        }
        defer { timer.cancel() }
        var iterator = stream.makeAsyncIterator()
        var offset: UInt64 = 0
        while offset < source.length {
            source.read(offset..<min(source.length, offset + Workers.pieceBytes)) {
                pieces.yield(with: $0)
            }
            guard let piece = try await iterator.next() else { throw SourceTimedOut() }
            try await pool.run { try worker.send(piece) }
            offset += UInt64(piece.readableBytes)
        }
    }

    /// The total size of the large results still in use; the getter frees the unused results.
    private var liveResultBytes: Int {
        largeResults.withLock { results in
            for i in results.indices.reversed() where results[i].isUnique() {
                results.remove(at: i)
            }
            return results.reduce(0) { $0 + $1.storageCapacity }
        }
    }
}
