import Bytes
package import Log
package import Metrics
import Locks

/// Serves image tasks from a cache, or queues them for a small pool of worker processes.
///
/// Workers start on first use, and end with the server's process.
package final class ImageProcessor: Sendable {
    /// Receives an outcome on any thread, possibly before `submit` returns.
    package typealias Completion = @Sendable (ImageOutcome) -> Void

    private struct Job {
        let task: ImageTask
        let source: ImageSource
        let key: ImageCache.Key?
    }

    private struct State {
        var cache: ImageCache
        var queue: ImageQueue<Job>
        var lastID: UInt64 = 0
        var jobsByKey: [ImageCache.Key: UInt64] = [:]
        /// The tasks that remove each queued job at the queue timeout.
        var timers: [UInt64: Task<Void, any Error>] = [:]
        var cacheHits: UInt64 = 0
    }

    private let state: Mutex<State>
    private let workers: Workers
    private let limits: ImageLimits
    private let outcomes: ImageOutcomeLog

    /// Creates a processor that starts up to `workers` instances of the current executable.
    ///
    /// The executable must call ``ImageWorker/run()`` when its argument is
    /// ``ImageWorker/argument``.
    ///
    /// With `limitsLiveResults`, no task starts while slow downloads hold too many large results. A
    /// server that charges each result to its caller turns that off, since it stops all callers.
    package convenience init(workers: Int, limitsLiveResults: Bool = true, logger: Logger) {
        var limits = ImageLimits()
        if !limitsLiveResults { limits.liveResultBytes = .max }
        // /proc/self/exe still refers to this binary after a package upgrade replaces the file.
        self.init(workers: workers, program: "/proc/self/exe", limits: limits, logger: logger)
    }

    init(workers count: Int, program: String, limits: ImageLimits, logger: Logger) {
        state = Mutex(
            State(
                cache: ImageCache(capacity: limits.cacheBytes),
                queue: ImageQueue(workers: count, limits: limits)))
        workers = Workers(count: count, program: program, limits: limits)
        self.limits = limits
        outcomes = ImageOutcomeLog(logger)
    }

    /// Runs a task without blocking, and passes its outcome to `then`.
    ///
    /// `version` identifies the source's content. If it is given, equal tasks share one run, and
    /// the outcome is cached. The caller must have checked that the file exists and that the client
    /// may read it. A task that has to wait ends as ``ImageOutcome/busy`` once its callers have left.
    package func submit(
        _ task: ImageTask, source: ImageSource, version: ImageVersion?,
        for caller: ImageCaller = ImageCaller(), then: @escaping Completion
    ) {
        let complete: Completion = { [outcomes] outcome in
            outcomes.record(outcome, of: source.name)
            then(outcome)
        }
        let key = version.map { ImageCache.Key(version: $0, task: task) }
        let immediate = state.withLock { state -> ImageOutcome? in
            if let key, let cached = state.cache.outcome(for: key, now: .now) {
                state.cacheHits += 1
                return cached
            }
            if let key, let id = state.jobsByKey[key] {
                guard state.queue.join(id, as: (caller, complete)) else { return .busy }
            } else {
                if let failure = workers.missingLibrary { return .failed(failure) }
                state.lastID += 1
                let id = state.lastID
                let job = Job(task: task, source: source, key: key)
                guard state.queue.add(job, as: id, for: (caller, complete)) else { return .busy }
                if let key { state.jobsByKey[key] = id }
                state.timers[id] = Task {
                    try await Task.sleep(for: limits.queueTimeout)
                    drop([id])
                }
            }
            startJobs(&state)
            return nil
        }
        if let immediate { complete(immediate) }
    }

    /// Gives each free worker the job whose turn it is.
    private func startJobs(_ state: inout State) {
        while let (id, job) = state.queue.start() {
            state.timers.removeValue(forKey: id)?.cancel()
            Task { finish(id, job, await workers.run(job.task, on: job.source)) }
        }
    }

    /// Ends those of the jobs that are still queued.
    private func drop(_ ids: [UInt64]) {
        for id in ids {
            let waiters = state.withLock { state -> [ImageQueue<Job>.Waiter] in
                guard let (job, waiters) = state.queue.drop(id) else { return [] }
                state.timers.removeValue(forKey: id)?.cancel()
                if let key = job.key { state.jobsByKey[key] = nil }
                return waiters
            }
            for waiter in waiters { waiter.complete(.busy) }
        }
    }

    private func finish(_ id: UInt64, _ job: Job, _ outcome: ImageOutcome) {
        drop(state.withLock { $0.queue.abandoned })
        let waiters = state.withLock { state in
            if let key = job.key {
                state.jobsByKey[key] = nil
                let soon = ContinuousClock.now + limits.shortLifetime
                switch outcome {
                case .changed, .unchanged:
                    state.cache.store(outcome, for: key, until: key.version.isChunked ? soon : nil)
                case .failed(let failure) where failure.kind != .unavailable:
                    state.cache.store(outcome, for: key, until: soon)
                case .failed, .unreadable, .busy: break
                }
            }
            defer { startJobs(&state) }
            return state.queue.finish(id)
        }
        for waiter in waiters { waiter.complete(outcome) }
    }

    /// Writes the metrics, whose names begin with `prefix` because a process can have two processors.
    package func write(to text: inout MetricsText, prefix: String = "weed_image") {
        let (hits, bytes, queued, running) = state.withLock {
            ($0.cacheHits, $0.cache.bytes, $0.queue.queuedCount, $0.queue.runningCount)
        }
        text.counter(prefix + "_requests_total", "Requests to change an image, by result.") {
            $0.add(outcomes.counts)
        }
        text.counter(prefix + "_cache_hits_total", "Image requests answered from the cache.") {
            $0.add(hits)
        }
        text.gauge(prefix + "_cache_bytes", "Size of the image cache.") { $0.add(bytes) }
        text.gauge(prefix + "_tasks", "Image tasks that are running or wait for a worker.") {
            $0.add(["state": "running"], running)
            $0.add(["state": "queued"], queued)
        }
        text.histogram(prefix + "_seconds", "Duration of image tasks, without queueing.") {
            $0.add(workers.durations.value)
        }
    }
}
