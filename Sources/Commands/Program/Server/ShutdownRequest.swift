import ClusterClient
import CommandSupport
import Raft
import Locks

/// Signals a server's services to stop, either to exit or to restart within the same process.
final class ShutdownRequest: Sendable {
    private struct State {
        var isFinal = false
        var failure: CommandFailure?
        var departure: Departure?
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Mutex(State())

    /// Whether the process should exit instead of restarting its services.
    var isFinal: Bool { state.withLock { $0.isFinal } }

    /// Requests an exit; if called repeatedly, the first failure is kept.
    func stop(failure: CommandFailure?) {
        change {
            $0.isFinal = true
            $0.failure = $0.failure ?? failure
        }
    }

    /// Requests a restart so that the master can join another cluster; an exit takes precedence.
    func restart(for departure: Departure) { change { $0.departure = departure } }

    /// Waits until an exit or a restart is requested.
    func wait() async {
        await withCheckedContinuation { waiter in change { $0.waiter = waiter } }
    }

    /// Returns and clears the pending restart, or returns `nil` if the process should exit.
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
