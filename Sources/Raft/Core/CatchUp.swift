/// Whether a follower keeps up with what its leader has committed.
///
/// A follower always trails by an entry or two, so it is judged by how long it takes to store
/// what was committed at some moment.
struct CatchUp: Sendable {
    private var target: (index: LogIndex, since: Milliseconds)?
    private var metLastTarget = false

    /// The leader has committed up to `index`.
    mutating func aim(at index: LogIndex, now: Milliseconds) {
        if target == nil { target = (index, now) }
    }

    /// Committed entries are durable here up to `index`.
    mutating func reached(_ index: LogIndex, now: Milliseconds) {
        guard let target, index >= target.index else { return }
        metLastTarget = now - target.since < RaftTiming.stall
        self.target = nil
    }

    func isCurrent(now: Milliseconds) -> Bool {
        metLastTarget && target.map { now - $0.since < RaftTiming.stall } ?? true
    }
}
