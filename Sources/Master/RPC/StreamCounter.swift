import Locks

/// Limits the open gRPC streams of volume servers and clients, and numbers the heartbeat streams.
final class StreamCounter: Sendable {
    /// The maximum number of open streams.
    static let limit = 20_000

    private let openCount = Mutex(0)
    private let lastConnection = Atomic<ConnectionID>(0)

    var count: Int { openCount.withLock { $0 } }

    /// Counts a new stream until ``close()``, or returns `false` if the limit is reached.
    func open() -> Bool {
        openCount.withLock { count in
            guard count < Self.limit else { return false }
            count += 1
            return true
        }
    }

    func close() { openCount.withLock { $0 -= 1 } }

    /// Returns an id that is larger than that of every earlier heartbeat stream.
    func nextConnection() -> ConnectionID { lastConnection.add(1, ordering: .relaxed).newValue }
}
