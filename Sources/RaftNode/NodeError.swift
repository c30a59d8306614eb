public import Raft

/// Why a node did not do what it was asked.
public enum NodeError: Error, Sendable, Hashable, CustomStringConvertible {
    /// Another node leads, or none that is known; nothing took effect.
    case notLeader(leader: Member?)
    /// Too much waits already; nothing took effect.
    case overloaded
    /// The node no longer leads: the command may still take effect.
    case leadershipLost
    /// It makes no sense, or not now; says why.
    case refused(String)
    /// The node serves no more; says why.
    case stopped(String)

    /// What happened, and what to do.
    public var description: String {
        switch self {
        case .notLeader(let leader?): "not the leader; ask \(leader.address)"
        case .notLeader(nil): "no leader is known; retry"
        case .overloaded: "too many requests are waiting for quorum; retry"
        case .leadershipLost:
            "leadership was lost before the outcome was known: it may still take effect"
        case .refused(let reason): reason
        case .stopped(let reason): "this master has stopped serving: \(reason)"
        }
    }
}

/// Why a node cannot start.
public enum RaftNodeError: Error, Sendable, Hashable, CustomStringConvertible {
    /// End the process with this exit code.
    case stop(code: Int32, message: String)

    /// The message.
    public var description: String {
        switch self {
        case .stop(_, let message): message
        }
    }
}
