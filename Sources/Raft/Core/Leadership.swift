/// What only a leader keeps.
struct Leadership: Sendable {
    /// The other members, sorted by id.
    var peers: [Peer] = []
    /// The first entry of this leader's term.
    var termStart: LogIndex = 0
    /// What uncommitted entries cost.
    var uncommittedBytes = 0
    var heartbeatDue: Milliseconds = 0
    /// Heartbeats leave at the default interval, if the configured one is longer.
    var isHurried = false
    /// Until then the first answers may be on their way, and silence is no reason to step down.
    var quorumDue: Milliseconds = 0
    /// When uncommitted entries were added; of those of one millisecond, the first.
    var proposed: [(index: LogIndex, at: Milliseconds)] = []
    /// The others commit much faster than this node writes.
    var isOutpaced = false

    /// Heartbeat rounds that no quorum has answered yet, and when they were sent.
    var rounds: [(sequence: UInt64, sent: Milliseconds)] = []
    /// The newest round.
    var sequence: UInt64 = 0
    /// The newest round that a quorum has answered.
    var confirmed: UInt64 = 0
    /// Earlier rounds were sent before a pause, and say nothing about the network.
    var measuredFrom: UInt64 = 0

    var transfer: Transfer?
    /// Members that leave with entries that are not committed yet.
    var leaving: [(id: NodeID, index: LogIndex)] = []

    /// A handing over that is under way.
    struct Transfer: Sendable {
        var target: NodeID
        var deadline: Milliseconds
        var isOffered: Bool
    }

    /// Unanswered rounds that are remembered.
    static let roundLimit = 64
    /// Every so many rounds an append goes along, even if it carries nothing.
    static let roundsPerAppend: UInt64 = 4

    func position(of id: NodeID) -> Int? { peers.firstIndex { $0.id == id } }

    /// The peers become those of a membership; those that stay keep what is known of them.
    mutating func follow(
        _ membership: Membership, as id: NodeID, next: LogIndex, now: Milliseconds
    ) {
        peers = membership.members.filter { $0.id != id }.map { member in
            peers.first { $0.id == member.id } ?? Peer(id: member.id, next: next, now: now)
        }
    }

    /// A value that a quorum reaches.
    static func quorum<Value: Comparable>(_ values: [Value], of membership: Membership) -> Value? {
        guard values.count >= membership.quorum else { return nil }
        return values.sorted(by: >)[membership.quorum - 1]
    }

    mutating func committed(_ entries: ArraySlice<Entry>) {
        for entry in entries { uncommittedBytes -= entry.cost }
        uncommittedBytes = max(uncommittedBytes, 0)
    }

    /// A quorum has answered a round; returns when it was sent, unless a pause lies between.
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
