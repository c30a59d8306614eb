package import HTTPServer
import Platform
package import Replication

/// Detects whether the client of a write or delete has given up.
///
/// A client that has timed out may send a newer write or delete, which the abandoned request must
/// not overwrite. So ``hasGivenUp`` is checked before a change is started, retried or forwarded.
package struct ChangeClient: Sendable {
    /// How long a request may wait before end-of-stream from its client counts as a disconnect.
    ///
    /// End-of-stream alone is no proof: a client may close its sending side and still expect a
    /// response.
    static let grace = Duration.seconds(1)
    /// The time after which any client counts as gone; a partition or proxy can hide a disconnect.
    private static let limit = Duration.seconds(30)

    package static let refusal = ChangeError.busy("the change has waited too long, try again")

    private let inputEnd: InputEnd?
    private let stopwatch = Stopwatch()
    /// What has passed the client's body on to the other members while it arrived.
    var relay: BodyRelay?

    /// Starts timing the request's wait.
    ///
    /// `inputEnd` signals end-of-stream from the client. If it is `nil`, the client counts as gone
    /// only after `limit`.
    package init(_ inputEnd: InputEnd? = nil) { self.inputEnd = inputEnd }

    /// Starts watching the client of a fully received request; called on the request's event loop.
    package init(_ exchange: Exchange) { inputEnd = exchange.inputEnd }

    var hasGivenUp: Bool {
        let waited = stopwatch.elapsed
        return waited > ChangeClient.limit
            || (waited >= ChangeClient.grace && inputEnd?.isReached == true)
    }
}
