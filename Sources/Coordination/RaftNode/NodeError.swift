public import Raft

/// The failure of a request to a ``RaftNode``.
public enum NodeError: Error, Sendable, Hashable, CustomStringConvertible {
    /// This node is not the leader; the request had no effect.
    case notLeader(leader: Member?)
    /// Too many proposals are pending; the request had no effect.
    case overloaded
    /// The node lost leadership; the command may still take effect.
    case leadershipLost
    /// The request is invalid or cannot be carried out now, for the given reason.
    case refused(String)
    /// The node has stopped serving, for the given reason.
    case stopped(String)

    /// The error message.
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
