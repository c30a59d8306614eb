import Locks

/// Decides how long a command's requests wait for restarts and elections.
///
/// Once one request has waited in vain, the patience has run out, and no other request waits. An
/// outage would otherwise cost the whole wait again for each of a million files.
package final class Patience: Sendable {
    package static let standardSeconds = 30
    /// How long a request waits before the user is told why.
    static let quietTime = Duration.seconds(3)

    private struct State {
        var hasContact = false
        var hasRunOut = false
        var isStopped = false
        var lastNotice: ContinuousClock.Instant?
    }

    private let seconds: Int
    private let state: Mutex<State>
    /// The patience of the whole command, if this one covers only some of its requests.
    private let parent: Patience?

    /// With `waitsAtStart`, even the first request waits for a master.
    package init(seconds: Int = standardSeconds, waitsAtStart: Bool = false) {
        state = Mutex(State(hasContact: waitsAtStart))
        self.seconds = min(max(0, seconds), Int(Int32.max))
        parent = nil
    }

    /// Creates a patience that stops with `parent`, but runs out without affecting it.
    init(within parent: Patience) {
        state = Mutex(State(hasContact: parent.hasContact))
        seconds = parent.seconds
        self.parent = parent
    }

    /// Whether any server has responded yet; until then, a wrong address is more likely than a
    /// restart.
    var hasContact: Bool { state.withLock { $0.hasContact } }
    package var hasRunOut: Bool { state.withLock { $0.hasRunOut } }
    /// Whether the user has interrupted the command, so that no further work may begin.
    package var isStopped: Bool { parent?.isStopped ?? state.withLock { $0.isStopped } }

    func noteContact() { state.withLock { $0.hasContact = true } }
    package func stop() { state.withLock { $0.isStopped = true } }

    /// The wait of one request through its consecutive failures.
    struct Wait {
        private let patience: Patience
        private let console: (any Console)?
        private let subject: String
        private var began: ContinuousClock.Instant?

        init(for subject: String, _ cluster: ClusterClient) {
            patience = cluster.patience
            console = cluster.console
            self.subject = subject
        }

        var elapsed: Duration { began.map { .now - $0 } ?? .zero }

        /// Starts the time anew, because the request has made progress.
        mutating func restart() { began = nil }

        /// Sleeps until the request should be repeated, or throws `error` if the patience has run
        /// out.
        mutating func pause(after error: ClusterError) async throws(ClusterError) {
            let began = began ?? .now
            let limit = Duration.seconds(patience.seconds)
            self.began = began
            let waited = elapsed
            let (isOver, isNews) = patience.state.withLock { state in
                if waited >= limit { state.hasRunOut = true }
                // Concurrent requests wait for the same thing, so only one of them tells the user.
                let isNews =
                    waited >= Patience.quietTime && state.lastNotice.map { $0 < began } != false
                if isNews { state.lastNotice = .now }
                return (state.hasRunOut, isNews)
            }
            guard !isOver, !patience.isStopped else { throw error }
            if isNews {
                console?.notice(
                    "waiting up to \(patience.seconds) s for \(subject): \(error.cause)")
            }
            try? await Task.sleep(for: min(max(waited / 4, .milliseconds(50)), .seconds(1)))
        }
    }
}
