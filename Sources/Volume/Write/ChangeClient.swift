import Replication
import HTTPServer

/// Detects whether the client of a write or delete has given up.
///
/// Such a client may go on to overwrite or delete the file, and its abandoned change must not undo
/// that. So ``hasGivenUp`` is checked before a change is started, retried or forwarded.
struct ChangeClient: Sendable {
    /// How long a closed connection is ignored, because a half-close looks the same as a
    /// disconnect.
    static let grace = Duration.seconds(1)
    /// The time after which any client counts as gone; a partition or proxy can hide a disconnect.
    private static let limit = Duration.seconds(30)

    static let refusal = ChangeError.busy("the change has waited too long, try again")

    private let inputEnd: InputEnd?
    private var start = ContinuousClock.now

    /// Creates a client that starts waiting now; without `inputEnd`, only the time limit applies.
    init(_ inputEnd: InputEnd? = nil) { self.inputEnd = inputEnd }

    /// Creates the client of a fully received request; called on its event loop.
    init(_ exchange: Exchange) {
        inputEnd = exchange.inputEnd
        guard exchange.wasDelayed else { return }
        start -= ChangeClient.grace
        exchange.lookForInputEnd()
    }

    var hasGivenUp: Bool {
        let waited = ContinuousClock.now - start
        return waited > ChangeClient.limit
            || waited >= ChangeClient.grace && inputEnd?.isReached == true
    }
}

extension Exchange {
    /// Marks the request as delayed if it waited long before its body was read, since unread data
    /// can hide a disconnect.
    func noteWait(since start: ContinuousClock.Instant) {
        if .now - start >= ChangeClient.grace { wasDelayed = true }
    }
}
