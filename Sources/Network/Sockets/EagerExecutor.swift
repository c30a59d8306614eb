/// Runs tasks on an event loop until they really have to wait.
///
/// A task that prefers the ``Loop`` itself yields at every call of an async function, because the
/// loop is also an actor's executor. That suits long streams, but doubles the cost of a short request.
final class EagerExecutor: TaskExecutor {
    private unowned let loop: Loop

    init(_ loop: Loop) { self.loop = loop }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}

extension Loop {
    /// Starts a task that runs on this loop; may be called on any thread.
    @discardableResult
    package func spawn<Value: Sendable>(_ work: @escaping @Sendable () async -> Value) -> Task<
        Value, Never
    > {
        Task(executorPreference: eager) {
            defer { extendLifetime(self) }
            return await work()
        }
    }
}
