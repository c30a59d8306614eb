internal import Synchronization

/// Tells any thread whether a client has gone, or has closed its sending side, which looks the same.
package final class InputEnd: Sendable {
    private let flag = Atomic(false)

    package var hasCome: Bool { flag.load(ordering: .relaxed) }

    func note() { flag.store(true, ordering: .relaxed) }
}
