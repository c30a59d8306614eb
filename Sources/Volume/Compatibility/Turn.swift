import HTTPClient
import Model
import Sockets

/// The way through a change that servers make at the same time as others of the same file.
///
/// A holder refuses a change while it leads one itself. Of the two the one with the smaller address is
/// first: it asks the other one again until it gives way. The other one ends what it began, lets the first
/// go through, and begins anew: what it did before is overwritten everywhere.
struct Turn {
    /// Until when others are waited for.
    let until = ContinuousClock.now + CopyMessage.timeout
    /// What is waited before the change is begun anew.
    private(set) var pause = Duration.milliseconds(20)

    /// The longest pause between two tries.
    static let longestPause = Duration.milliseconds(320)

    /// Whether a change that ended so is to be begun anew.
    func mustRepeat<Local: Sendable>(_ outcome: Distribution<Local>.Outcome) -> Bool {
        outcome.givesWay && ContinuousClock.now < until
    }

    /// The next try.
    var next: Turn {
        var next = self
        next.pause = min(pause * 2, Turn.longestPause)
        return next
    }
}

extension HintLog {
    /// Ends a change that has to be begun anew, and calls `again` on `loop` after a pause.
    ///
    /// Copies differ until then, which is written down first.
    func giveWay(
        _ id: FileID, _ slot: Int, _ turn: Turn, on loop: Loop,
        again: @escaping @Sendable () -> Void
    ) {
        recordHint(for: id) {
            self.end(id, slot)
            loop.execute { loop.after(turn.pause, again) }
        }
    }
}
