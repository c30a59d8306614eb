import ReplicaControl

/// Microseconds of simulated time.
typealias Ticks = Int
typealias Action = @Sendable () -> Void
typealias Completion<R> = @Sendable (Result<R, StepError>) -> Void

let millisecond: Ticks = 1000
let second: Ticks = 1_000_000

extension Duration {
    /// Rounded up, so that a timer never fires early.
    var ticks: Ticks {
        Int(components.seconds) * second
            + Int((components.attoseconds + 999_999_999_999) / 1_000_000_000_000)
    }
}

/// A value that several closures share.
///
/// Like every class of the simulation, it is only used on the one thread that runs its world.
final class Box<Value>: @unchecked Sendable {
    var value: Value

    init(_ value: Value) { self.value = value }
}

/// The simulated clock, the events that wait for it, and the executor of all tasks.
final class Timeline: TaskExecutor, @unchecked Sendable {
    // Only the world's thread uses it: tasks run when that calls `step`.
    final class Event {
        let time: Ticks
        let order: Int
        /// `nil` once it is cancelled.
        var action: Action?

        init(_ time: Ticks, _ order: Int, _ action: @escaping Action) {
            self.time = time
            self.order = order
            self.action = action
        }

        func precedes(_ other: Event) -> Bool {
            time < other.time || (time == other.time && order < other.order)
        }
    }

    /// Task steps after one event beyond which a task is taken to be spinning.
    private static let spinLimit = 20_000

    private(set) var now: Ticks = 0
    private(set) var events = 0
    /// Folds the time and order of every event: equal traces, equal runs.
    private(set) var trace: UInt64 = 0
    private(set) var hasSpun = false
    private var heap: [Event] = []
    private var scheduled = 0
    private var jobs: [UnownedJob] = []

    func enqueue(_ job: consuming ExecutorJob) { jobs.append(UnownedJob(job)) }

    @discardableResult
    func spawn(_ body: @escaping @Sendable () async -> Void) -> Task<Void, Never> {
        Task.detached(executorPreference: self) { await body() }
    }

    @discardableResult
    func after(_ delay: Ticks, _ action: @escaping Action) -> Event {
        scheduled += 1
        let event = Event(now + max(0, delay), scheduled, action)
        var index = heap.count
        heap.append(event)
        while index > 0, event.precedes(heap[(index - 1) / 2]) {
            heap[index] = heap[(index - 1) / 2]
            index = (index - 1) / 2
        }
        heap[index] = event
        return event
    }

    /// Runs the next event and the tasks that it wakes; `false` if nothing is left.
    func step() -> Bool {
        while jobs.isEmpty {
            guard let event = pop() else { return false }
            guard let action = event.action else { continue }
            event.action = nil
            now = event.time
            events += 1
            trace = (trace ^ UInt64(event.time &* 31 &+ event.order)) &* 0x100_0000_01b3
            action()
            break
        }
        var done = 0
        while done < jobs.count, done < Timeline.spinLimit {
            let job = jobs[done]
            done += 1
            unsafe job.runSynchronously(on: asUnownedTaskExecutor())
        }
        if done == Timeline.spinLimit { hasSpun = true }
        jobs.removeFirst(done)
        return true
    }

    private func pop() -> Event? {
        guard let last = heap.popLast() else { return nil }
        guard let first = heap.first else { return last }
        let count = heap.count
        var index = 0
        while 2 * index + 1 < count {
            var child = 2 * index + 1
            if child + 1 < count, heap[child + 1].precedes(heap[child]) { child += 1 }
            guard heap[child].precedes(last) else { break }
            heap[index] = heap[child]
            index = child
        }
        heap[index] = last
        return first
    }

    /// Suspends the task until the first answer, the timeout, or its cancellation.
    func suspend<R: Sendable>(
        timeout: Ticks? = nil, isCancellable: Bool = true,
        _ start: (@escaping Completion<R>) -> Void
    ) async throws(StepError) -> R {
        if isCancellable, Task.isCancelled { throw StepError(.cancelled, "stopped") }
        let waiting = Box<CheckedContinuation<Result<R, StepError>, Never>?>(nil)
        let respond: Completion<R> = { result in
            waiting.value?.resume(returning: result)
            waiting.value = nil
        }
        let timer = timeout.map {
            after($0) { respond(.failure(StepError(.unreachable, "timeout"))) }
        }
        let result = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                waiting.value = continuation
                start(respond)
            }
        } onCancel: {
            if isCancellable { after(0) { respond(.failure(StepError(.cancelled, "stopped"))) } }
        }
        timer?.action = nil
        return try result.get()
    }
}
