import Locks
import WireMessages

/// A thread-safe queue of a call's outgoing messages.
///
/// The event loop drains the queue. Writers are suspended while too many bytes are unsent.
final class Outbox: Sendable {
    /// The number of unsent bytes above which writers are suspended.
    static let waitingBytes = 256 << 10

    private struct State {
        var messages: [WireParts] = []
        /// The bytes not sent yet, including those that the loop has fetched.
        var unsent = 0
        var isFetchScheduled = false
        var end: RPCError?
        var waiters: [UInt64: CheckedContinuation<Void, any Error>] = [:]
        var lastWaiter: UInt64 = 0
    }

    private let state = Mutex(State())
    /// Schedules ``fetch()`` on the loop.
    private let call: @Sendable () -> Void

    init(_ call: @escaping @Sendable () -> Void) { self.call = call }

    /// Sends the response headers without waiting for the first message.
    func open() { call() }

    /// Queues a framed message or a part of one; suspends while the queue is full.
    func write(_ message: WireParts) async throws {
        let (mustCall, isFull) = try state.withLock { state in
            if let end = state.end { throw end }
            state.messages.append(message)
            state.unsent += message.count
            defer { state.isFetchScheduled = true }
            return (!state.isFetchScheduled, state.unsent > Outbox.waitingBytes)
        }
        if mustCall { call() }
        if isFull { try await waitForRoom() }
    }

    private func waitForRoom() async throws {
        let number = state.withLock { state in
            state.lastWaiter += 1
            return state.lastWaiter
        }
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                let result = state.withLock { state -> Result<Void, any Error>? in
                    if let end = state.end { return .failure(end) }
                    if state.unsent <= Outbox.waitingBytes { return .success(()) }
                    // The cancellation handler may have run before this waiter was registered.
                    if Task.isCancelled { return .failure(CancellationError()) }
                    state.waiters[number] = continuation
                    return nil
                }
                if let result { continuation.resume(with: result) }
            }
        } onCancel: {
            state.withLock { $0.waiters.removeValue(forKey: number) }?
                .resume(throwing: CancellationError())
        }
    }

    // MARK: Event loop side

    /// Removes and returns the queued messages.
    func fetch() -> [WireParts] {
        state.withLock { state in
            state.isFetchScheduled = false
            defer { state.messages = [] }
            return state.messages
        }
    }

    /// Records that `count` bytes were sent, and resumes writers if there is room.
    func sent(_ count: Int) {
        let waiters = state.withLock { state in
            state.unsent -= count
            guard state.unsent <= Outbox.waitingBytes, !state.waiters.isEmpty else {
                return [UInt64: CheckedContinuation<Void, any Error>]()
            }
            defer { state.waiters = [:] }
            return state.waiters
        }
        for waiter in waiters.values { waiter.resume() }
    }

    /// Drops the queued messages, and fails current and future writers with `error`.
    func end(_ error: RPCError) {
        let waiters = state.withLock { state in
            if state.end == nil { state.end = error }
            state.messages = []
            defer { state.waiters = [:] }
            return state.waiters
        }
        for waiter in waiters.values { waiter.resume(throwing: error) }
    }
}
