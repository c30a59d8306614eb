import Allocation
import Metrics
package import Raft

/// Submits commands to the replicated log.
protocol Proposer: Sendable {
    /// Proposes a command, and returns its result once it is committed.
    ///
    /// After an error, the command may still be committed.
    func propose(_ command: MasterCommand) async throws(ProposalError) -> MasterResult
}

/// The master's interface to Raft.
///
/// ``RaftConsensus`` is the production implementation; tests substitute a scripted one.
protocol Consensus: Proposer {
    /// The current Raft status; cheap to read from any thread.
    var raftStatus: ConsensusStatus { get }
    /// The state as of the last applied command.
    var state: MasterState { get }
    /// Calls `body` after each change of ``raftStatus``, on any thread; `body` must not block.
    func onChange(_ body: @escaping @Sendable () -> Void)
    /// Makes `command` the first command of every term that this master leads.
    ///
    /// If the command is applied in that term, `done` receives the term and the result before
    /// ``onChange(_:)`` reports that this master is serving. `done` runs on any thread and must not
    /// block.
    func openTerms(
        with command: MasterCommand, _ done: @escaping @Sendable (Term, MasterResult) -> Void)
    /// Adds the master at `address` (`host:port`), which must be reachable.
    func add(_ address: String) async throws(ProposalError)
    /// Removes a master from the Raft membership.
    func remove(_ id: NodeID) async throws(ProposalError)
    /// Transfers leadership to `id`, or to any master if `nil`, and waits for the new leader.
    func transfer(to id: NodeID?) async throws(ProposalError)
    /// Tells Raft about an address that this machine acquired after startup, so that Raft can
    /// advertise it.
    func found(host: String)
    /// Calls `body`, which must not block, when this master has stopped to join another cluster.
    func onDeparture(_ body: @escaping @Sendable (Departure) -> Void)
    /// The current problems in communicating with other masters.
    var peerIssues: [PeerIssue] { get }
    /// The latencies of this master's proposals, including failed ones.
    var commitTimes: Durations { get }
    /// Transfers leadership if this master is the leader, and then stops.
    func shutdown(grace: Duration) async
}

extension Consensus {
    func found(host: String) {}
    func onDeparture(_ body: @escaping @Sendable (Departure) -> Void) {}
    var peerIssues: [PeerIssue] { [] }
    var commitTimes: Durations { Durations() }
}

/// A snapshot of this master's Raft status.
package struct ConsensusStatus: Sendable, Hashable {
    /// This master's node id.
    package internal(set) var node: NodeID = 0
    package internal(set) var term: Term = 0
    /// Whether the term began with a leadership transfer, so that a new leader is imminent.
    var isHandover = false
    /// Whether this master believes that it is the leader.
    var isLeading = false
    /// Whether this master leads, has committed an entry in its term, and is not transferring
    /// leadership.
    var isServing = false
    /// The leader with its advertised address, if known.
    package internal(set) var leader: Member?
    /// The address at which this master reaches the leader; `nil` if it is the advertised one.
    var leaderRoute: String?
    /// The expected leader during a transfer, until one is elected.
    var successor: Member?
    /// The cluster's identity; empty before there is one.
    package internal(set) var topologyID = ""
    /// The recovery number, which increases when an operator recovers the cluster from lost
    /// masters.
    package internal(set) var recoveryNumber: UInt64 = 0
    package internal(set) var membership = Membership()
    /// The index of the last entry known to be committed.
    package internal(set) var commit: LogIndex = 0
    package internal(set) var lastIndex: LogIndex = 0
    /// The replication progress of the other masters; set only on the leader.
    package internal(set) var progress: [RaftStatus.Progress] = []
    /// Measured delays and the timeouts in effect.
    package internal(set) var timing = RaftTiming()
    /// Whether this master lacks committed entries, or takes seconds to persist them.
    package internal(set) var isCatchingUp = false
    /// The reasons why no cluster has formed yet.
    package internal(set) var waiting: [String] = []
    /// The reason why this master has stopped serving, if it has.
    package internal(set) var stopped: String?
    /// This master's advertised `host:port`; empty until its port is bound.
    var advertise = ""
    /// The masters that keep the state from its newest format, with reasons; set only on the leader.
    var upgradeBlockers: [String] = []

    /// Whether this master is the leader, and all masters agree to the newest format.
    var mayRaiseFormat: Bool { isLeading && upgradeBlockers.isEmpty }

    /// A nonzero hash of the cluster id and ``recoveryNumber``, by which the catalog detects a
    /// recovery.
    var authority: UInt64 { Catalog.authority(cluster: topologyID, recoveryNumber: recoveryNumber) }

    /// The time to add to a wait for an election or a few commits; zero on fast disks and networks.
    var extraWait: Duration { .milliseconds(timing.extraWait) }

    /// Returns whether `other` has the same term, leader, members and stop reason.
    func hasSameRoles(as other: ConsensusStatus) -> Bool {
        term == other.term && isLeading == other.isLeading && leader == other.leader
            && membership == other.membership && stopped == other.stopped
    }

    /// A message that explains why this master knows of no leader.
    package var whyNoLeader: String {
        if let stopped { return stopped }
        if !waiting.isEmpty { return waiting.joined(separator: "; ") }
        return topologyID.isEmpty
            ? "this master has not joined a cluster yet" : "no leader, election in progress"
    }
}

/// The reason why a proposal failed.
package enum ProposalError: Error, Sendable, Hashable, CustomStringConvertible {
    /// Too many proposals are pending.
    case overloaded
    /// This master is not the leader; `cause` names the leader or explains why there is none.
    case notLeader(cause: String)
    /// Leadership was lost before the command was known to be committed.
    case leadershipLost
    /// The change is invalid, or the master that it concerns is unreachable.
    case refused(String)
    /// The log cannot be written; proposals fail until the master restarts.
    case storage(String)

    package var description: String {
        switch self {
        case .overloaded: "too many pending Raft proposals: try again"
        case .notLeader(let cause): "raft.Server: Not current leader: \(cause)"
        case .leadershipLost: "this master has just lost leadership: try again"
        case .refused(let reason): reason
        case .storage(let reason):
            "cannot write the Raft log (\(reason)): assigns fail until the cause is fixed and the "
                + "master is restarted"
        }
    }
}
