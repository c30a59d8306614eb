import Allocation
import Metrics
import Raft
import RaftNode

/// Implements ``Consensus`` with a Raft node.
final class RaftConsensus: Consensus {
    let node: RaftNode<MasterState>
    /// The durations of this master's proposals, for the metrics.
    private let commits = SharedDurations()

    init(_ node: RaftNode<MasterState>) { self.node = node }

    var raftStatus: ConsensusStatus { ConsensusStatus(node.leadership) }

    var state: MasterState { node.state }

    func onChange(_ body: @escaping @Sendable () -> Void) { node.onChange { _ in body() } }

    var commitTimes: Durations { commits.value }

    func propose(_ command: MasterCommand) async throws(ProposalError) -> MasterResult {
        let start = ContinuousClock.now
        defer { commits.add(since: start) }
        return try await asked { () async throws(NodeError) in
            try await node.propose(node.state.encode(command))
        }
    }

    func openTerms(
        with command: MasterCommand, _ done: @escaping @Sendable (Term, MasterResult) -> Void
    ) {
        node.openTerms(with: command.encoded) { term, result in
            if case .success(let result) = result { done(term, result) }
        }
    }

    func add(_ address: String) async throws(ProposalError) {
        try await asked { () async throws(NodeError) in try await node.add(address) }
    }

    func remove(_ id: NodeID) async throws(ProposalError) {
        try await asked { () async throws(NodeError) in try await node.remove(id) }
    }

    func transfer(to id: NodeID?) async throws(ProposalError) {
        try await asked { () async throws(NodeError) in try await node.transfer(to: id) }
    }

    func found(host: String) { node.found(host: host) }

    func onDeparture(_ body: @escaping @Sendable (Departure) -> Void) { node.onDeparture(body) }

    var peerIssues: [PeerIssue] { node.peerIssues }

    func shutdown(grace: Duration) async { await node.shutdown(grace: grace) }

    /// Runs a call of the node, and converts its error.
    private func asked<R>(
        _ body: () async throws(NodeError) -> R
    ) async throws(ProposalError) -> R {
        do throws(NodeError) {
            return try await body()
        } catch {
            throw ProposalError(error)
        }
    }
}

extension ProposalError {
    fileprivate init(_ error: NodeError) {
        switch error {
        case .notLeader(let leader?): self = .notLeader(cause: "the leader is \(leader.address)")
        case .notLeader(nil): self = .notLeader(cause: "no leader is known")
        case .overloaded: self = .overloaded
        case .leadershipLost: self = .leadershipLost
        case .refused(let reason): self = .refused(reason)
        case .stopped(let reason): self = .notLeader(cause: reason)
        }
    }
}

extension ConsensusStatus {
    /// Copies a node's state into the form that the master uses, which does not depend on
    /// `RaftNode`.
    fileprivate init(_ leadership: Leadership) {
        self.init()
        node = leadership.node
        term = leadership.term
        isHandover = leadership.isHandover
        isLeading = leadership.role == .leader && leadership.stopped == nil
        isServing = leadership.isServing
        leader = leadership.leader
        leaderRoute = leadership.leaderRoute
        successor = leadership.successor
        topologyID = leadership.identity?.cluster.description ?? ""
        recoveryNumber = leadership.identity?.recoveryNumber ?? 0
        membership = leadership.membership
        commit = leadership.commit
        lastIndex = leadership.lastIndex
        progress = leadership.progress
        timing = leadership.timing
        isCatchingUp = !leadership.isCurrent
        waiting = leadership.waiting
        stopped = leadership.stopped
        advertise = leadership.advertise
        upgradeBlockers = leadership.upgradeBlockers
    }
}
