import Synchronization

/// A thread-safe flag that is set when the client disconnects or half-closes the connection.
///
/// The server cannot distinguish the two cases.
package final class InputEnd: Sendable {
    private let flag = Atomic(false)

    package var isReached: Bool { flag.load(ordering: .relaxed) }

    func note() { flag.store(true, ordering: .relaxed) }
}
