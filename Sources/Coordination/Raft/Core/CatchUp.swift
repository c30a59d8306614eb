/// Tracks whether a follower keeps up with the leader's commit index.
///
/// Under load a follower always trails by an entry or two. So it takes the leader's commit index as
/// a target, and counts as current if it reaches the target within ``RaftTiming/stall``.
struct CatchUp: Sendable {
    private var target: (index: LogIndex, since: Milliseconds)?
    private var metLastTarget = false

    /// Takes the leader's commit index as the next target, unless a target is pending.
    mutating func aim(at index: LogIndex, now: Milliseconds) {
        if target == nil { target = (index, now) }
    }

    /// Records that committed entries are durable on this node up to `index`.
    mutating func reached(_ index: LogIndex, now: Milliseconds) {
        guard let target, index >= target.index else { return }
        metLastTarget = now - target.since < RaftTiming.stall
        self.target = nil
    }

    func isCurrent(now: Milliseconds) -> Bool {
        metLastTarget && target.map { now - $0.since < RaftTiming.stall } ?? true
    }
}
