/// The volatile state of a leader, reset after every election.
struct LeaderProgress: Sendable {
    /// The other members, sorted by id.
    var peers: [Peer] = []
    /// The first entry of this leader's term.
    var termStart: LogIndex = 0
    /// The total size of the uncommitted entries.
    var uncommittedBytes = 0
    var heartbeatDue: Milliseconds = 0
    /// Whether heartbeats are sent at least at the default rate.
    ///
    /// This starts when a follower's election timer expires, as the configured rate may be too low.
    var isHeartbeatCapped = false
    /// The end of the grace period in which a new leader does not step down for lack of responses.
    var quorumDue: Milliseconds = 0
    /// The append times of uncommitted entries, at most one per millisecond, for measuring commit
    /// latency.
    var proposed: [(index: LogIndex, at: Milliseconds)] = []
    /// Whether the followers store entries much faster than this leader's own disk does.
    var isOutpaced = false

    /// The rounds (one heartbeat to each follower) that a quorum has yet to acknowledge.
    var rounds: [(sequence: UInt64, sent: Milliseconds)] = []
    /// The number of the latest heartbeat round.
    var sequence: UInt64 = 0
    /// The latest round that a quorum has acknowledged.
    var confirmed: UInt64 = 0
    /// The first round since the last process pause; earlier rounds are not valid latency samples.
    var measuredFrom: UInt64 = 0

    var transfer: Transfer?
    /// The members to notify once the entry that removes them is committed.
    var leaving: [(id: NodeID, index: LogIndex)] = []

    /// A leadership transfer in progress.
    struct Transfer: Sendable {
        var target: NodeID
        var deadline: Milliseconds
        var isTimeoutNowSent: Bool
    }

    /// The maximum number of unacknowledged rounds tracked.
    static let roundLimit = 64
    /// The interval, in rounds, at which followers get an append even if there are no new entries.
    static let roundsPerAppend: UInt64 = 4

    func position(of id: NodeID) -> Int? { peers.firstIndex { $0.id == id } }

    /// Updates `peers` to match a membership, keeping the progress of the remaining members.
    mutating func follow(
        _ membership: Membership, as id: NodeID, next: LogIndex, now: Milliseconds
    ) {
        peers = membership.members.filter { $0.id != id }.map { member in
            peers.first { $0.id == member.id } ?? Peer(id: member.id, next: next, now: now)
        }
    }

    /// Returns the highest value that a quorum has reached.
    static func quorum<Value: Comparable>(_ values: [Value], of membership: Membership) -> Value? {
        guard values.count >= membership.quorum else { return nil }
        return values.sorted(by: >)[membership.quorum - 1]
    }

    mutating func committed(_ entries: ArraySlice<Entry>) {
        for entry in entries { uncommittedBytes -= entry.cost }
        uncommittedBytes = max(uncommittedBytes, 0)
    }

    /// Records that a quorum has acknowledged a round.
    ///
    /// Returns the round's send time if it is a new, valid latency sample.
    mutating func confirm(_ round: UInt64) -> Milliseconds? {
        guard round > confirmed else { return nil }
        confirmed = round
        var sent: Milliseconds?
        while let first = rounds.first, first.sequence <= round {
            if first.sequence >= measuredFrom { sent = first.sent }
            rounds.removeFirst()
        }
        return sent
    }

    /// Moves the timestamps forward, so that a process pause of length `gap` causes no timeouts.
    mutating func shift(by gap: Milliseconds, now: Milliseconds, timeout: Milliseconds) {
        for position in peers.indices {
            peers[position].alive = min(peers[position].alive + gap, now)
            peers[position].advancedAt = min(peers[position].advancedAt + gap, now)
            peers[position].snapshotSince = min(peers[position].snapshotSince + gap, now)
        }
        if let deadline = transfer?.deadline {
            transfer?.deadline = max(deadline, min(deadline + gap, now + timeout))
        }
    }
}
