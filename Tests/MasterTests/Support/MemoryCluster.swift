import Allocation
import Raft
import Locks

@testable import Master

/// Masters that agree because a test says so: one log in memory, and a leader that the test chooses.
final class MemoryCluster: Sendable {
    enum Fault { case none, before, after }

    private struct Kept {
        var state = MasterState()
        var commits = 0
        var fault = Fault.none
        var term: Term = 1
        var leader: NodeID? = 1
        var serves = true
        var isHandover = false
        var successor: NodeID?
        var members: [NodeID: String] = [1: "127.0.0.1:9333"]
        var alteration: (@Sendable (inout ConsensusStatus) -> Void)?
        var removed: [NodeID] = []
        var added: [String] = []
        var observers: [@Sendable () -> Void] = []
        var openings:
            [NodeID: (command: MasterCommand, done: @Sendable (Term, MasterResult) -> Void)] = [:]
    }

    private let kept = Mutex(Kept())

    fileprivate func openTerms(
        of node: NodeID, with command: MasterCommand,
        _ done: @escaping @Sendable (Term, MasterResult) -> Void
    ) {
        kept.withLock { $0.openings[node] = (command, done) }
    }

    /// What a crash leaves: what the old life still writes does not reach it.
    func afterCrash() -> MemoryCluster {
        let copy = MemoryCluster()
        let state = state
        copy.kept.withLock { $0.state = state }
        return copy
    }

    var state: MasterState { kept.withLock { $0.state } }
    var commitCount: Int { kept.withLock { $0.commits } }
    var added: [String] { kept.withLock { $0.added } }
    var removed: [NodeID] { kept.withLock { $0.removed } }

    func failNext(_ fault: Fault) { kept.withLock { $0.fault = fault } }

    /// Says who belongs to the cluster, and where.
    func has(_ members: [NodeID: String]) {
        kept.withLock { $0.members = members }
        notifyObservers()
    }

    /// Another leads from now on, in a new term; `nil`: nobody.
    ///
    /// Without `serves` it has committed nothing yet; with `isHandover` the last leader gave up, in favour of
    /// `successor` if nobody leads yet.
    func elect(
        _ node: NodeID?, serves: Bool = true, isHandover: Bool = false, successor: NodeID? = nil
    ) {
        kept.withLock { kept in
            kept.term += 1
            kept.leader = node
            kept.serves = false
            kept.isHandover = isHandover
            kept.successor = successor
        }
        if serves { serve() } else { notifyObservers() }
    }

    /// The leader has committed an entry of its term.
    func serve() {
        // Its term begins with what it wants.
        let opened = kept.withLock { kept -> (@Sendable () -> Void)? in
            guard let opening = kept.leader.flatMap({ kept.openings[$0] }) else { return nil }
            let term = kept.term
            let result = kept.state.apply(opening.command)
            return { opening.done(term, result) }
        }
        opened?()
        kept.withLock { $0.serves = true }
        notifyObservers()
    }

    /// Changes what every master is told of itself from now on.
    func alter(isAnnounced: Bool, _ body: @escaping @Sendable (inout ConsensusStatus) -> Void) {
        kept.withLock { $0.alteration = body }
        if isAnnounced { notifyObservers() }
    }

    private func notifyObservers() {
        for observer in kept.withLock({ $0.observers }) { observer() }
    }

    fileprivate func observe(_ body: @escaping @Sendable () -> Void) {
        kept.withLock { $0.observers.append(body) }
    }

    fileprivate func raftStatus(_ node: NodeID) -> ConsensusStatus {
        kept.withLock { kept in
            var raftStatus = ConsensusStatus()
            raftStatus.node = node
            raftStatus.term = kept.term
            raftStatus.isHandover = kept.isHandover
            raftStatus.topologyID = kept.members.isEmpty ? "" : "a-topology"
            raftStatus.membership = Membership(
                kept.members.map { Member(id: $0.key, role: .voter, address: $0.value) })
            raftStatus.isLeading = kept.leader == node
            raftStatus.isServing = raftStatus.isLeading && kept.serves
            raftStatus.leader = kept.leader.flatMap { raftStatus.membership[$0] }
            raftStatus.successor = kept.successor.flatMap { raftStatus.membership[$0] }
            kept.alteration?(&raftStatus)
            return raftStatus
        }
    }

    fileprivate func commit(
        _ command: MasterCommand, by node: NodeID
    ) throws(ProposalError) -> MasterResult {
        let result = kept.withLock { kept -> Result<MasterResult, ProposalError> in
            guard kept.leader == node else {
                return .failure(.notLeader(cause: "the test says so"))
            }
            let fault = kept.fault
            kept.fault = .none
            if fault == .before { return .failure(.leadershipLost) }
            kept.commits += 1
            let result = kept.state.apply(command)
            return fault == .after ? .failure(.leadershipLost) : .success(result)
        }
        return try result.get()
    }

    fileprivate func add(_ address: String) throws(ProposalError) {
        guard !address.hasSuffix(":1") else { throw .refused("nobody answers at \(address)") }
        kept.withLock { $0.added.append(address) }
    }

    fileprivate func remove(_ id: NodeID) {
        kept.withLock { kept in
            kept.removed.append(id)
            kept.members[id] = nil
        }
        notifyObservers()
    }
}

/// One of the masters.
final class MemoryConsensus: Consensus {
    private let cluster: MemoryCluster
    private let node: NodeID

    init(_ cluster: MemoryCluster, _ node: NodeID) {
        self.cluster = cluster
        self.node = node
    }

    var raftStatus: ConsensusStatus { cluster.raftStatus(node) }
    var state: MasterState { cluster.state }

    func onChange(_ body: @escaping @Sendable () -> Void) { cluster.observe(body) }

    func openTerms(
        with command: MasterCommand, _ done: @escaping @Sendable (Term, MasterResult) -> Void
    ) { cluster.openTerms(of: node, with: command, done) }

    func propose(_ command: MasterCommand) async throws(ProposalError) -> MasterResult {
        await Task.yield()
        return try cluster.commit(command, by: node)
    }

    func add(_ address: String) async throws(ProposalError) { try cluster.add(address) }
    func remove(_ id: NodeID) async throws(ProposalError) { cluster.remove(id) }

    func transfer(to id: NodeID?) async throws(ProposalError) {
        cluster.elect(id ?? raftStatus.membership.members.map(\.id).first { $0 != node })
    }

    func shutdown(grace: Duration) async {
        if raftStatus.isLeading { cluster.elect(nil) }
    }
}
