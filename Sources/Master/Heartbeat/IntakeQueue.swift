import Synchronization

/// Lets one long heartbeat at a time be decoded and applied.
///
/// After an election all servers send their lists at once. Decoded together they would take gigabytes, occupy every
/// thread, and all be answered too late. Each stream has at most one message here.
final class IntakeQueue: Sendable {
    /// Messages up to this size do not queue.
    static let shortBytes = 4096
    /// From so many waiting messages on, the scheduler slows down.
    static let backlogLength = 16

    private struct State {
        var isTaken = false
        var lastTicket: UInt64 = 0
        var waiters: [UInt64: CheckedContinuation<Void, any Error>] = [:]
        /// Tickets of connected servers, oldest first, and of new ones; some may have been cancelled.
        var connected: ArraySlice<UInt64> = []
        var new: [UInt64] = []
        var prefersNew = true

        /// The two kinds take turns: servers that send their whole list every 5 s could keep all others out.
        ///
        /// A new server gives up after 2 s, so the one that came last has the best chance of being answered.
        mutating func next() -> CheckedContinuation<Void, any Error>? {
            prefersNew.toggle()
            while let ticket = (prefersNew ? new.popLast() : nil) ?? connected.popFirst()
                ?? new.popLast()
            {
                if let waiter = waiters.removeValue(forKey: ticket) { return waiter }
            }
            (isTaken, connected) = (false, [])
            return nil
        }
    }

    private let state = Mutex(State())

    /// How many wait.
    var count: Int { state.withLock { $0.waiters.count } }

    /// Runs `body` when it is its turn; throws if the task is cancelled before.
    func withTurn<R>(isNewServer: Bool, _ body: () async throws -> R) async throws -> R {
        let ticket = state.withLock { state in
            state.lastTicket += 1
            return state.lastTicket
        }
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation {
                enter($0, ticket, isNewServer: isNewServer)
            }
        } onCancel: {
            state.withLock { $0.waiters.removeValue(forKey: ticket) }?
                .resume(throwing: CancellationError())
        }
        defer { state.withLock { $0.next() }?.resume() }
        return try await body()
    }

    private func enter(
        _ waiter: CheckedContinuation<Void, any Error>, _ ticket: UInt64, isNewServer: Bool
    ) {
        let result = state.withLock { state -> Result<Void, any Error>? in
            if Task.isCancelled { return .failure(CancellationError()) }
            guard state.isTaken else {
                state.isTaken = true
                return .success(())
            }
            state.waiters[ticket] = waiter
            if isNewServer { state.new.append(ticket) } else { state.connected.append(ticket) }
            return nil
        }
        if let result { waiter.resume(with: result) }
    }
}
