import Synchronization

/// Wakes everybody who waits for news of one kind.
final class Broadcast: Sendable {
    private struct State {
        var next: UInt64 = 0
        var waiting: [UInt64: CheckedContinuation<Bool, Never>] = [:]
        var isTellingSoon = false
    }

    private static let few = 64
    private static let pausePerWaiter = Duration.microseconds(20)

    private let state = Mutex(State())

    /// How many wait.
    var count: Int { state.withLock { $0.waiting.count } }

    /// Wakes them.
    func tell() {
        let waiting = state.withLock { state in
            defer { state.waiting = [:] }
            return state.waiting
        }
        for continuation in waiting.values { continuation.resume(returning: true) }
    }

    /// Wakes them at once if they are few, else once for all news of the next milliseconds.
    ///
    /// Each of many waiters looks at the state and mostly waits again, so every piece of news would cost as
    /// much as they are many.
    func tellSoon() {
        let (count, isScheduled) = state.withLock { state in
            defer {
                state.isTellingSoon = state.isTellingSoon || state.waiting.count > Broadcast.few
            }
            return (state.waiting.count, state.isTellingSoon)
        }
        guard count > Broadcast.few else { return tell() }
        guard !isScheduled else { return }
        Task {
            try? await Task.sleep(for: min(Broadcast.pausePerWaiter * count, .milliseconds(100)))
            state.withLock { $0.isTellingSoon = false }
            tell()
        }
    }

    /// Waits for news, at most so long; `nil` is for ever, until the task is cancelled.
    ///
    /// Returns at once when `isOver` holds, which is asked for after the wait has begun, so that no news
    /// in between is missed. Returns whether there may be news.
    @discardableResult
    func wait(within limit: Duration?, unless isOver: () -> Bool) async -> Bool {
        let id = state.withLock { state in
            state.next += 1
            return state.next
        }
        let timer = limit.map { limit in
            Task {
                guard (try? await Task.sleep(for: limit)) != nil else { return }
                self.end(id)
            }
        }
        defer { timer?.cancel() }
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                state.withLock { $0.waiting[id] = continuation }
                if isOver() {
                    end(id, true)
                } else if Task.isCancelled {
                    end(id)
                }
            }
        } onCancel: {
            end(id)
        }
    }

    private func end(_ id: UInt64, _ hasNews: Bool = false) {
        state.withLock { $0.waiting.removeValue(forKey: id) }?.resume(returning: hasNews)
    }
}
