internal import Synchronization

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
    }

    let messages: AsyncThrowingStream<[UInt8], any Error>
    private let input: AsyncThrowingStream<[UInt8], any Error>.Continuation
    private let state = Mutex(State())
    /// Returns bytes to the peer's flow-control window.
    private let release: @Sendable (Int) -> Void

    init(_ release: @escaping @Sendable (Int) -> Void) {
        (messages, input) = AsyncThrowingStream.makeStream(of: [UInt8].self)
        self.release = release
    }

    func add(_ message: [UInt8]) {
        state.withLock { $0.unread += message.count + Inbox.messageBytes }
        input.yield(message)
    }

    func finish(_ error: (any Error)? = nil) { input.finish(throwing: error) }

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

    /// Records that a message was read, and reopens the window if the backlog is small enough.
    func read(_ message: [UInt8]) {
        let count = state.withLock { state in
            state.unread -= message.count + Inbox.messageBytes
            guard state.unread <= Inbox.unreadBytes else { return 0 }
            defer { state.held = 0 }
            return state.held
        }
        if count > 0 { release(count) }
    }
}
