import Locks

/// Serializes the decoding and applying of long heartbeats.
///
/// After an election, all servers send their full volume lists at once. Decoding the lists
/// concurrently would take gigabytes, occupy every thread, and make every server time out. Each
/// heartbeat stream has at most one message in the queue.
final class IntakeQueue: Sendable {
    /// The maximum size in bytes of a heartbeat that bypasses the queue.
    static let shortBytes = 4096
    /// The queue length at which the job scheduler slows its volume checks, to give heartbeats
    /// priority.
    private static let backlogLength = 16

    private struct State {
        var isTaken = false
        var lastTicket: UInt64 = 0
        var waiters: [UInt64: CheckedContinuation<Void, any Error>] = [:]
        /// The keys of `waiters`, oldest first: `connected` for servers that are already connected,
        /// and `new` for servers that are connecting.
        ///
        /// A cancelled waiter's key stays in its list.
        var connected: ArraySlice<UInt64> = []
        var new: [UInt64] = []
        var prefersNew = true
        /// The first heartbeats of servers that are waiting, or have their turn.
        var firstHeartbeats = 0

        /// Dequeues the next waiter, alternating between connected and new servers.
        ///
        /// Without alternation, connected servers that send a full list every 5 s could starve new
        /// servers. Among new servers the latest arrival goes first: each gives up after 2 s, and
        /// the latest has the most time left.
        mutating func next() -> CheckedContinuation<Void, any Error>? {
            prefersNew.toggle()
            while let ticket = (prefersNew ? new.popLast() : nil) ?? connected.popFirst()
                ?? new.popLast()
            {
                if let waiter = waiters.removeValue(forKey: ticket) { return waiter }
            }
            isTaken = false
            connected = []
            return nil
        }
    }

    private let state = Mutex(State())

    /// The number of waiting heartbeats.
    var count: Int { state.withLock { $0.waiters.count } }

    /// Whether heartbeats should get priority; lookups lack a server's volumes until its first one.
    var hasBacklog: Bool {
        state.withLock { $0.firstHeartbeats > 0 || $0.waiters.count >= Self.backlogLength }
    }

    /// Waits for exclusive access and runs `body`; throws if the task is cancelled while waiting.
    func withTurn<R>(isNewServer: Bool, _ body: () async throws -> R) async throws -> R {
        let ticket = state.withLock { state in
            if isNewServer { state.firstHeartbeats += 1 }
            state.lastTicket += 1
            return state.lastTicket
        }
        defer { if isNewServer { state.withLock { $0.firstHeartbeats -= 1 } } }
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
