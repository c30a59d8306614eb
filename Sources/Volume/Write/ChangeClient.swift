import Replication
import HTTPServer

/// The client that waits for a change.
///
/// One that has given up may overwrite or delete the file, and its earlier change must not undo that. So a change
/// asks before each step that gives it a new place in the order of the file's changes.
struct ChangeClient: Sendable {
    /// Until then a client that only closed its sending side, which looks like giving up, is still served.
    static let grace = Duration.seconds(1)
    /// A client can also give up unnoticed, behind a partition or a proxy.
    private static let limit = Duration.seconds(30)

    static let refusal = ChangeError.busy("the change has waited too long, try again")

    private let inputEnd: InputEnd?
    private var start = ContinuousClock.now

    /// A client whose connection is not known.
    init(_ inputEnd: InputEnd? = nil) { self.inputEnd = inputEnd }

    /// The client of a request that has arrived whole; called on its event loop.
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
    /// Notes a wait that began at `start`, before the body was read: the end of the input may be behind that.
    func noteWait(since start: ContinuousClock.Instant) {
        if .now - start >= ChangeClient.grace { wasDelayed = true }
    }
}
