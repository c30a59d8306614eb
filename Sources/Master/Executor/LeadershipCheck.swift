import Locks

/// Proves by a commit that this master still leads; callers that arrive meanwhile share the next one.
///
/// Raft has no confirmed read. Each replica has one request at a time, which bounds the waiters.
final class LeadershipCheck: Sendable {
    private let state = Mutex((waiters: [CheckedContinuation<Bool, Never>](), isRunning: false))

    /// Returns the result of a `commit` that begins after this call.
    func passes(_ commit: @escaping @Sendable () async -> Bool) async -> Bool {
        await withCheckedContinuation { waiter in
            let isRunning = state.withLock { state in
                state.waiters.append(waiter)
                return exchange(&state.isRunning, with: true)
            }
            if !isRunning { Task { await run(commit) } }
        }
    }

    private func run(_ commit: () async -> Bool) async {
        while true {
            let waiters = state.withLock { state in
                state.isRunning = !state.waiters.isEmpty
                return exchange(&state.waiters, with: [])
            }
            guard !waiters.isEmpty else { return }
            let isCommitted = await commit()
            for waiter in waiters { waiter.resume(returning: isCommitted) }
        }
    }
}
