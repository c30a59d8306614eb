import Locks

/// A condition variable for tasks: a notification resumes every waiter.
package final class Broadcast: Sendable {
    private struct State {
        var next: UInt64 = 0
        var waiting: [UInt64: CheckedContinuation<Bool, Never>] = [:]
        var isScheduled = false
    }

    private static let coalescingThreshold = 64
    private static let pausePerWaiter = Duration.microseconds(20)

    private let state = Mutex(State())

    var count: Int { state.withLock { $0.waiting.count } }

    package init() {}

    package func notifyAll() {
        let waiting = state.withLock { state in
            defer { state.waiting = [:] }
            return state.waiting
        }
        for continuation in waiting.values { continuation.resume(returning: true) }
    }

    /// Resumes every waiter: immediately if there are few, and otherwise after a short delay.
    ///
    /// Calls during the delay share one notification. Most waiters check the state and wait again,
    /// so notifying many waiters is expensive.
    func notifyAllCoalescing() {
        let (count, isScheduled) = state.withLock { state in
            defer {
                state.isScheduled =
                    state.isScheduled || state.waiting.count > Self.coalescingThreshold
            }
            return (state.waiting.count, state.isScheduled)
        }
        guard count > Self.coalescingThreshold else { return notifyAll() }
        guard !isScheduled else { return }
        Task {
            try? await Task.sleep(for: min(Broadcast.pausePerWaiter * count, .milliseconds(100)))
            state.withLock { $0.isScheduled = false }
            notifyAll()
        }
    }

    /// Waits until a notification arrives, `limit` elapses, or the task is cancelled.
    ///
    /// Returns immediately if `isOver` is true. `isOver` is evaluated after the waiter is
    /// registered, so that no notification is missed.
    ///
    /// - Returns: `false` after a timeout or cancellation.
    @discardableResult
    package func wait(within limit: Duration?, unless isOver: () -> Bool) async -> Bool {
        let id = state.withLock { state in
            state.next += 1
            return state.next
        }
        var timer: Task<Void, Never>?
        defer { timer?.cancel() }
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                state.withLock { $0.waiting[id] = continuation }
                if isOver() {
                    end(id, true)
                } else if Task.isCancelled {
                    end(id)
                } else if let limit {
                    // A timer that fired before the registration would find no waiter to resume.
                    timer = Task {
                        guard (try? await Task.sleep(for: limit)) != nil else { return }
                        self.end(id)
                    }
                }
            }
        } onCancel: {
            end(id)
        }
    }

    private func end(_ id: UInt64, _ isNotified: Bool = false) {
        state.withLock { $0.waiting.removeValue(forKey: id) }?.resume(returning: isNotified)
    }
}
