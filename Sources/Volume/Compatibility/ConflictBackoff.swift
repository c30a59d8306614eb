import HTTPClient
import Model
import Sockets
import Locks

/// The retry schedule for when two servers replicate changes of the same file at the same time.
///
/// Each server refuses the other's change while its own is in flight. The server with the lower
/// address wins and keeps resending. The losing server ends its attempt, pauses and starts over, so
/// every replica applies the loser's change last.
struct ConflictBackoff {
    /// The deadline for all attempts.
    let until = ContinuousClock.now + ReplicaUpload.timeout
    /// The part of the next delay that doubles with each attempt.
    private var pause = Duration.milliseconds(20)

    /// The delay before the winning server sends its change again.
    static let shortestPause = Duration.milliseconds(5)
    /// The limit up to which `pause` doubles.
    static let longestPause = Duration.milliseconds(320)
    /// The maximum delay between attempts.
    private static let longestDelay = Duration.seconds(2)

    /// Returns the delay after a lost attempt that took `duration`.
    ///
    /// The winner needs the time of several attempts, however slow the servers are. The jitter
    /// separates the losers.
    func delay(after duration: Duration) -> Duration {
        min(pause + duration * Double.random(in: 3...8), ConflictBackoff.longestDelay)
    }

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
    /// A hint is recorded first, because the replicas differ until the retry succeeds. It is not
    /// replayed during the pause, since a replay would obstruct the winner like another attempt.
    func giveWay(
        _ id: FileID, _ slot: Int, for delay: Duration, on loop: Loop,
        again: @escaping @Sendable () -> Void
    ) {
        recordHint(for: id) {
            self.state.withLock { _ = $0.pausing.insert(NeedleRef(id)) }
            self.end(id, slot)
            loop.execute {
                loop.after(delay) {
                    self.state.withLock { _ = $0.pausing.remove(NeedleRef(id)) }
                    again()
                }
            }
        }
    }
}
