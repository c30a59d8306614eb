import Raft

/// Decides when a leader that no volume server reaches hands over to a master that they do reach.
///
/// Every master counts its contacts with volume servers: heartbeats, and the requests with which
/// they look for the leader. The leader compares the counts at each poll of its followers.
///
/// Leadership cannot flap. If all volume servers are down, no count rises. A successor was chosen
/// because its count rises, and that keeps it from handing over in turn.
struct LeaderIsolation {
    /// The number of polls without a contact before the followers' counts are noted.
    ///
    /// These polls span a heartbeat interval. Contacts from before then may come from servers that
    /// have stopped since.
    static let silentPolls = 2
    /// The number of later polls in which a follower's count must rise.
    ///
    /// One is not enough, because a starting server reaches a follower a moment before the leader.
    static let risingPolls = 2

    private struct Follower {
        var contacts: UInt64
        var rises = 0
        var gained: UInt64 = 0
    }

    private var own: UInt64?
    private var silence = 0
    private var followers: [NodeID: Follower] = [:]

    /// Takes the counts of one poll, and returns the follower that should lead, if any.
    ///
    /// `counts` has the voters that responded. After a result, the observation starts anew.
    mutating func successor(own contacts: UInt64, followers counts: [NodeID: UInt64]) -> NodeID? {
        guard exchange(&own, with: contacts) == contacts else {
            silence = 0
            followers = [:]
            return nil
        }
        silence += 1
        guard silence >= LeaderIsolation.silentPolls else { return nil }
        for (id, count) in counts {
            var follower = followers[id] ?? Follower(contacts: count)
            // The count of a follower that has restarted falls.
            if count > follower.contacts {
                follower.rises += 1
                follower.gained &+= count - follower.contacts
            }
            follower.contacts = count
            followers[id] = follower
        }
        let reached = followers.filter {
            counts[$0.key] != nil && $0.value.rises >= LeaderIsolation.risingPolls
        }
        let best = reached.max { ($0.value.gained, $1.key) < ($1.value.gained, $0.key) }
        if best != nil {
            silence = 0
            followers = [:]
        }
        return best?.key
    }
}
