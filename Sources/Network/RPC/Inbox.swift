import Locks

/// A thread-safe queue of a call's received messages, with flow control.
final class Inbox: Sendable {
    /// The number of unread bytes above which HTTP/2 window updates are withheld to stop the
    /// sender.
    static let unreadBytes = 4 << 20
    /// The number of bytes added to each message's size, so that empty messages also count toward
    /// ``unreadBytes``.
    private static let messageBytes = 32

    private struct State {
        var unread = 0
        /// The received bytes for which the window update is withheld.
        var held = 0
        /// The reader pops `front`, which is reversed, and refills it from `back`.
        var front: [[UInt8]] = []
        var back: [[UInt8]] = []
        var isFinished = false
        /// The error that follows the last message, until the reader has got it.
        var error: (any Error)?
        var reader: CheckedContinuation<Void, Never>?

        var isEmpty: Bool { front.isEmpty && back.isEmpty }
    }

    private let state = Mutex(State())
    /// Returns bytes to the peer's flow-control window.
    private let release: @Sendable (Int) -> Void

    init(_ release: @escaping @Sendable (Int) -> Void) { self.release = release }

    func add(_ message: [UInt8]) {
        state.withLock { state -> CheckedContinuation<Void, Never>? in
            guard !state.isFinished else { return nil }
            state.unread += message.count + Inbox.messageBytes
            state.back.append(message)
            return state.reader.take()
        }?.resume()
    }

    /// Ends the queue after the messages that it has; only the first call counts.
    func finish(_ error: (any Error)? = nil) {
        state.withLock { state in
            if !state.isFinished {
                state.isFinished = true
                state.error = error
            }
            return state.reader.take()
        }?.resume()
    }

    /// Returns whether the caller may send a window update for `count` received bytes now.
    ///
    /// If too many bytes are unread, the inbox withholds the update, and calls `release` once
    /// enough messages have been read.
    func mayReopenWindow(_ count: Int) -> Bool {
        state.withLock { state in
            guard state.unread > Inbox.unreadBytes else { return true }
            state.held += count
            return false
        }
    }

    /// Removes the next message without waiting, and reopens the window if the backlog is small.
    func take() -> [UInt8]? {
        let (message, count) = state.withLock { state -> ([UInt8]?, Int) in
            if state.front.isEmpty {
                state.back.reverse()
                state.front = exchange(&state.back, with: [])
            }
            guard let message = state.front.popLast() else { return (nil, 0) }
            state.unread -= message.count + Inbox.messageBytes
            return (message, state.unread <= Inbox.unreadBytes ? exchange(&state.held, with: 0) : 0)
        }
        if count > 0 { release(count) }
        return message
    }

    /// Waits for the next message, or returns `nil` at the end; there is only one reader at a time.
    ///
    /// Cancelling the reader finishes the queue. Swift 6.3 crashes if it inlines this method.
    @inline(never)
    func next() async throws -> [UInt8]? {
        // A cancelled reader goes on, so that the queue ends although the peer keeps sending.
        if !Task.isCancelled, let message = take() { return message }
        await withTaskCancellationHandler {
            await withCheckedContinuation { reader in
                let isReady = state.withLock { state in
                    guard state.isEmpty, !state.isFinished else { return true }
                    precondition(state.reader == nil, "two tasks read the messages of one call")
                    state.reader = reader
                    return false
                }
                if isReady { reader.resume() }
            }
        } onCancel: {
            finish()
        }
        if let message = take() { return message }
        if let error = state.withLock({ $0.error.take() }) { throw error }
        // Cancellation must not look like a complete stream.
        try Task.checkCancellation()
        return nil
    }
}
