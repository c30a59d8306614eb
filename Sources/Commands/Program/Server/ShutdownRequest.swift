import ClusterClient
import CommandSupport
import Raft
import Locks

/// Signals a server's services to stop, either to exit or to restart within the same process.
final class ShutdownRequest: Sendable {
    /// Why the services restart.
    struct Restart: Sendable {
        /// The cluster that the master is to join.
        var departure: Departure?
        /// The directories that the server was running without, and can now use.
        var arrivals: [String] = []
    }

    private struct State {
        var isFinal = false
        var failure: CommandFailure?
        var restart: Restart?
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

    /// Requests a restart, or adds to the reasons of the pending one; an exit takes precedence.
    func restart(for departure: Departure? = nil, arrivals: [String] = []) {
        change {
            $0.restart = Restart(
                departure: departure ?? $0.restart?.departure,
                arrivals: ($0.restart?.arrivals ?? []) + arrivals)
        }
    }

    /// Waits until an exit or a restart is requested.
    func wait() async {
        await withCheckedContinuation { waiter in change { $0.waiter = waiter } }
    }

    /// Returns and clears the pending restart, or returns `nil` if the process should exit.
    ///
    /// Throws the failure that ended the process.
    func takeRestart() throws(CommandFailure) -> Restart? {
        let (failure, restart) = state.withLock { state in
            defer { state.restart = nil }
            return (state.failure, state.isFinal ? nil : state.restart)
        }
        if let failure { throw failure }
        return restart
    }

    private func change(_ body: (inout State) -> Void) {
        let waiter = state.withLock { state -> CheckedContinuation<Void, Never>? in
            body(&state)
            guard state.isFinal || state.restart != nil else { return nil }
            defer { state.waiter = nil }
            return state.waiter
        }
        waiter?.resume()
    }
}
