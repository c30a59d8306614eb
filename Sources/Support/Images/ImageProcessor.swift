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
        let id: UInt64
        let task: ImageTask
        let source: ImageSource
        let key: ImageCache.Key?
        /// Removes the job from the queue at the queue timeout.
        var timer: Task<Void, any Error>?
    }

    private struct State {
        var cache: ImageCache
        var queue: [Job] = []
        var running = 0
        var lastID: UInt64 = 0
        /// The completion handlers of each queued or running job.
        var waiters: [UInt64: [Completion]] = [:]
        var jobsByKey: [ImageCache.Key: UInt64] = [:]
        var cacheHits: UInt64 = 0
    }

    private let state: Mutex<State>
    private let workerCount: Int
    private let workers: Workers
    private let limits: ImageLimits
    private let outcomes: ImageOutcomeLog

    /// Creates a processor that starts up to `workers` instances of the current executable.
    ///
    /// The executable must call ``ImageWorker/run()`` when its argument is
    /// ``ImageWorker/argument``.
    package convenience init(workers: Int, logger: Logger) {
        // /proc/self/exe still refers to this binary after a package upgrade replaces the file.
        self.init(
            workers: workers, program: "/proc/self/exe", limits: ImageLimits(), logger: logger)
    }

    init(workers count: Int, program: String, limits: ImageLimits, logger: Logger) {
        state = Mutex(State(cache: ImageCache(capacity: limits.cacheBytes)))
        workerCount = count
        workers = Workers(count: count, program: program, limits: limits)
        self.limits = limits
        outcomes = ImageOutcomeLog(logger)
    }

    /// Runs a task without blocking, and passes its outcome to `then`.
    ///
    /// `version` identifies the source's content. If it is given, equal tasks share one run, and
    /// the outcome is cached. The caller must have checked that the file exists and that the client
    /// may read it.
    package func submit(
        _ task: ImageTask, source: ImageSource, version: ImageVersion?, then: @escaping Completion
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
                guard state.waiters[id, default: []].count < limits.mergedRequests else {
                    return .busy
                }
                state.waiters[id]?.append(complete)
                return nil
            }
            if let failure = workers.missingLibrary { return .failed(failure) }
            guard state.queue.count < limits.queuedTasks else { return .busy }
            state.lastID += 1
            let job = Job(id: state.lastID, task: task, source: source, key: key)
            state.waiters[job.id] = [complete]
            if let key { state.jobsByKey[key] = job.id }
            startOrQueue(job, &state)
            return nil
        }
        if let immediate { complete(immediate) }
    }

    private func startOrQueue(_ job: Job, _ state: inout State) {
        guard state.running == workerCount else {
            state.running += 1
            Task { await runQueue(beginningWith: job) }
            return
        }
        var queued = job
        queued.timer = Task { [id = job.id] in
            try await Task.sleep(for: limits.queueTimeout)
            let late = self.state.withLock { state in
                state.queue.firstIndex { $0.id == id }.map { state.queue.remove(at: $0) }
            }
            if let late { finish(late, .busy) }
        }
        state.queue.append(queued)
    }

    private func runQueue(beginningWith first: Job) async {
        var next: Job? = first
        while let job = next {
            job.timer?.cancel()
            finish(job, await workers.run(job.task, on: job.source))
            next = state.withLock { state in
                guard state.queue.isEmpty else { return state.queue.removeFirst() }
                state.running -= 1
                return nil
            }
        }
    }

    private func finish(_ job: Job, _ outcome: ImageOutcome) {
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
            return state.waiters.removeValue(forKey: job.id) ?? []
        }
        for waiter in waiters { waiter(outcome) }
    }

    package func write(to text: inout MetricsText) {
        let (hits, bytes, queued, running) = state.withLock {
            ($0.cacheHits, $0.cache.bytes, $0.queue.count, $0.running)
        }
        text.counter("weed_image_requests_total", "Requests to change an image, by result.") {
            $0.add(outcomes.counts)
        }
        text.counter("weed_image_cache_hits_total", "Image requests answered from the cache.") {
            $0.add(hits)
        }
        text.gauge("weed_image_cache_bytes", "Size of the image cache.") { $0.add(bytes) }
        text.gauge("weed_image_tasks", "Image tasks that are running or wait for a worker.") {
            $0.add(["state": "running"], running)
            $0.add(["state": "queued"], queued)
        }
        text.histogram("weed_image_seconds", "Duration of image tasks, without queueing.") {
            $0.add(workers.durations.value)
        }
    }
}
