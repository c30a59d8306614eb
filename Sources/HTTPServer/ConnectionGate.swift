internal import Sockets
internal import Synchronization

/// Admits new connections up to a limit and attaches a `ConnectionHandler` to each.
struct ConnectionGate: Sendable {
    private let contexts: PerLoop<LoopContext>
    private let limit: Int
    private let open = ConnectionCount()

    init(contexts: PerLoop<LoopContext>, limit: Int) {
        self.contexts = contexts
        self.limit = limit
    }

    /// Sets a new connection up, or refuses it when there are too many.
    func begin(_ connection: Connection) {
        guard open.enter(limit: limit) else { return connection.close() }
        _ = ConnectionHandler(connection, shared: contexts[connection.loop]) { [open] in
            open.leave()
        }
    }
}

/// Counts open connections over all event loops.
private final class ConnectionCount: Sendable {
    private let count = Atomic(0)

    /// Increments the count, or returns false if it has reached `limit`.
    func enter(limit: Int) -> Bool {
        if count.wrappingAdd(1, ordering: .relaxed).newValue <= limit { return true }
        count.wrappingSubtract(1, ordering: .relaxed)
        return false
    }

    func leave() {
        count.wrappingSubtract(1, ordering: .relaxed)
    }
}
