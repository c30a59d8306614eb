import HTTPClient
import Model
import Sockets

/// The retry schedule for when two servers replicate changes of the same file at the same time.
///
/// Each server refuses the other's change while its own is in flight. The server with the lower
/// address wins and keeps resending. The losing server ends its attempt, pauses and starts over, so
/// every replica applies the loser's change last.
struct ConflictBackoff {
    /// The deadline for all attempts.
    let until = ContinuousClock.now + ReplicaUpload.timeout
    /// The delay before the next attempt.
    private(set) var pause = Duration.milliseconds(20)

    /// The delay before the winning server sends its change again.
    static let shortestPause = Duration.milliseconds(5)
    /// The maximum delay between attempts.
    static let longestPause = Duration.milliseconds(320)

    /// Returns whether an attempt lost a conflict and there is still time to retry.
    func mustRepeat<Local: Sendable>(_ outcome: FanOutRound<Local>.Outcome) -> Bool {
        outcome.lostConflict && ContinuousClock.now < until
    }

    var next: ConflictBackoff {
        var next = self
        next.pause = min(pause * 2, ConflictBackoff.longestPause)
        return next
    }
}

extension HintLog {
    /// Ends an attempt that lost a conflict, and calls `again` on `loop` after a pause.
    ///
    /// A hint is recorded first, because the replicas differ until the retry succeeds.
    func giveWay(
        _ id: FileID, _ slot: Int, _ backoff: ConflictBackoff, on loop: Loop,
        again: @escaping @Sendable () -> Void
    ) {
        recordHint(for: id) {
            self.end(id, slot)
            loop.execute { loop.after(backoff.pause, again) }
        }
    }
}
