import Allocation
import Metrics
import Raft

/// Takes commands to the cluster's log and answers with what they did once that is committed.
protocol Proposer: Sendable {
    /// Proposes a command.
    ///
    /// Throws when it is not known to be committed; it may still take effect.
    func propose(_ command: MasterCommand) async throws(ProposalError) -> MasterResult
}

/// What a master needs of the masters' agreement.
///
/// The real one is a Raft node; tests have one that does as they say.
protocol Consensus: Proposer {
    /// Where this master stands; cheap, may be asked for anywhere.
    var raftStatus: ConsensusStatus { get }
    /// The state as of the last applied command.
    var state: MasterState { get }
    /// Calls `body` after each change of ``raftStatus``, on any thread; `body` does not block.
    func onChange(_ body: @escaping @Sendable () -> Void)
    /// Has every term that this master leads begin with `command`.
    ///
    /// `done` hears the term and what the command did, on any thread, before ``onChange(_:)`` tells that this
    /// master serves; it does not block. When it hears nothing, the command was not carried out in that term.
    func openTerms(
        with command: MasterCommand, _ done: @escaping @Sendable (Term, MasterResult) -> Void)
    /// Adds the master at `address` (`host:port`), which must answer there.
    func add(_ address: String) async throws(ProposalError)
    /// Removes a member.
    func remove(_ id: NodeID) async throws(ProposalError)
    /// Hands leadership to a member, `nil` to any; returns when another leads.
    func transfer(to id: NodeID?) async throws(ProposalError)
    /// This machine is reached at a host that it did not have when its address was guessed.
    func found(host: String)
    /// Calls `body` when this master has stopped in order to join another cluster; `body` does not block.
    func onDeparture(_ body: @escaping @Sendable (Departure) -> Void)
    /// What is wrong between this master and others.
    var peerIssues: [PeerIssue] { get }
    /// How long it took until commands of this master were committed, or given up.
    var commitTimes: Durations { get }
    /// Hands leadership over, if it is here, and ends.
    func shutdown(grace: Duration) async
}

extension Consensus {
    func found(host: String) {}
    func onDeparture(_ body: @escaping @Sendable (Departure) -> Void) {}
    var peerIssues: [PeerIssue] { [] }
    var commitTimes: Durations { Durations() }
}

/// Where a master stands among the masters.
struct ConsensusStatus: Sendable, Hashable {
    /// Who this master is.
    var node: NodeID = 0
    var term: Term = 0
    /// The term began because a leader gave up: another is about to lead.
    var isHandover = false
    /// It leads, as far as it knows.
    var isLeading = false
    /// It leads, has committed an entry of its own term, and is not handing over.
    var isServing = false
    /// Whoever leads, if known, with the address that others are told.
    var leader: Member?
    /// Where that one is reached from here; `nil` for the same address.
    var leaderRoute: String?
    /// In a handover, before anybody leads: whoever is expected to.
    var successor: Member?
    /// The cluster's identity; empty before there is one.
    var topologyID = ""
    /// How often the cluster was recovered with fewer masters.
    var epoch: UInt64 = 0
    var membership = Membership()
    /// Entries known to be committed, and entries in the log.
    var commit: LogIndex = 0
    var lastIndex: LogIndex = 0
    /// On a leader: how far the other members are.
    var progress: [RaftStatus.Progress] = []
    /// Measured delays and the timeouts in effect.
    var timing = RaftTiming()
    /// It lacks entries that the leader has committed, or takes seconds to store them.
    var isCatchingUp = false
    /// Why there is no cluster yet, one line each.
    var waiting: [String] = []
    /// Why this master serves no more.
    var stopped: String?
    /// `host:port` this master gives to others; empty before its port is bound.
    var advertise = ""
    /// It leads, and the catalog is on or may be turned on: no member is among ``catalogBlockers``.
    var supportsCatalog = false
    /// On a leader, while the catalog is off: which masters keep it off, and why.
    var catalogBlockers: [String] = []

    /// Stands for the cluster's id and epoch in the catalog; never 0.
    var authority: UInt64 { Catalog.authority(cluster: topologyID, epoch: epoch) }

    /// What to add to a wait for an election or a few commits; zero on fast disks and networks.
    var extraWait: Duration { .milliseconds(timing.extraWait) }

    /// Whether another standing has the same term, leader and members.
    func hasSameRoles(as other: ConsensusStatus) -> Bool {
        term == other.term && isLeading == other.isLeading && leader == other.leader
            && membership == other.membership && stopped == other.stopped
    }

    /// Why nobody leads as far as this master knows.
    var whyNoLeader: String {
        if let stopped { return stopped }
        if !waiting.isEmpty { return waiting.joined(separator: "; ") }
        return topologyID.isEmpty
            ? "this master has not joined a cluster yet" : "no leader, election in progress"
    }
}

/// Why a command was not carried out.
enum ProposalError: Error, Sendable, Hashable, CustomStringConvertible {
    /// Too many commands wait.
    case overloaded
    /// This master does not lead; `cause` says who does, or why nobody.
    case notLeader(cause: String)
    /// Leadership was lost before the command was known to be committed.
    case leadershipLost
    /// The change was refused: it makes no sense, or the other side does not answer.
    case refused(String)
    /// The log does not work; nothing more is accepted until the master starts again.
    case storage(String)

    var description: String {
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
