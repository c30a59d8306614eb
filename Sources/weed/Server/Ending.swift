internal import ClusterClient
internal import Raft
internal import Synchronization

/// Why the parts of a server are to stop: for good, or to start again in the same process.
final class Ending: Sendable {
    private struct State {
        var isFinal = false
        var failure: CommandFailure?
        var departure: Departure?
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Mutex(State())

    /// Whether the process is to end.
    var isFinal: Bool { state.withLock { $0.isFinal } }

    /// Ends the process; of several failures the first counts.
    func stop(failure: CommandFailure?) {
        change {
            $0.isFinal = true
            $0.failure = $0.failure ?? failure
        }
    }

    /// Starts the parts again, unless the process is to end.
    func restart(for departure: Departure) { change { $0.departure = departure } }

    /// Returns when a stop or a restart has been asked for.
    func wait() async {
        await withCheckedContinuation { waiter in change { $0.waiter = waiter } }
    }

    /// The reason to start again; `nil` after a stop.
    ///
    /// Throws the failure that ended the process.
    func takeRestart() throws(CommandFailure) -> Departure? {
        let (failure, departure) = state.withLock { state in
            defer { state.departure = nil }
            return (state.failure, state.isFinal ? nil : state.departure)
        }
        if let failure { throw failure }
        return departure
    }

    private func change(_ body: (inout State) -> Void) {
        let waiter = state.withLock { state -> CheckedContinuation<Void, Never>? in
            body(&state)
            guard state.isFinal || state.departure != nil else { return nil }
            defer { state.waiter = nil }
            return state.waiter
        }
        waiter?.resume()
    }
}
