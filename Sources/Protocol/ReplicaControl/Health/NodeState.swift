/// The `state` of a master or a connected volume server in the health report.
///
/// Raw values are explicit so that renaming a case cannot change the API.
package enum NodeState: String, Sendable {
    case up = "up"
    case unresponsive = "unresponsive"
    /// The master responds, but stores no new Raft entries.
    case stalled = "stalled"
    /// The master has lost Raft entries that it had acknowledged.
    case lostEntries = "lostEntries"
    /// The master that made the report knows no leader.
    case noLeader = "noLeader"
    case stopping = "stopping"
    case maintenance = "maintenance"
    case draining = "draining"
    /// The volume server reports a problem with a directory or a volume.
    case attention = "attention"
    case noSlots = "noSlots"

    /// The state as tables show it.
    package var label: String {
        switch self {
        case .up, .stopping, .draining: rawValue
        case .unresponsive: "not responding"
        case .stalled: "not storing entries"
        case .lostEntries: "has lost entries"
        case .noLeader: "up, no leader"
        case .maintenance: "in maintenance"
        case .attention: "needs attention"
        case .noSlots: "no free volume slots"
        }
    }

    package var isUp: Bool { self != .unresponsive && self != .stopping }
}
