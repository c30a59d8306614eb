import Allocation
import Log
import Model
import Platform
import Raft
import Locks

/// Starts and ends this master's periods as leader (``LeaderTerm``) as the Raft status changes.
extension MasterCore {
    /// Whether this master is the leader and serves requests.
    package var isLeading: Bool { leading.load(ordering: .relaxed) }

    /// The extra time to allow for an election or a few commits when disks or networks are slow.
    var extraWait: Duration { consensus.raftStatus.extraWait }

    /// Returns whether this master is still leading in `term`.
    func isCurrent(_ term: LeaderTerm) -> Bool { shared.withLock { $0.leader?.term == term } }

    /// Starts to observe Raft, and makes every term begin by reserving needle keys.
    func start() {
        masters.markStarted()
        consensus.openTerms(with: .reserveKeys(count: KeyWindows.smallest)) {
            [weak self] term, result in
            guard case .keys(let window) = result else { return }
            self?.shared.withLock { shared in
                shared.keyCeiling = max(shared.keyCeiling, window.upperBound)
                shared.firstKeys = (term, window)
            }
        }
        consensus.onChange { [weak self] in self?.handleRaftStatus() }
        handleRaftStatus()
    }

    /// Begins or ends a leader term to match Raft's current status.
    func handleRaftStatus() {
        let (begun, ended, needsKeys) = shared.withLock { shared in
            // The status is read under the lock, so that the later of two calls sees the newer one.
            let raftStatus = consensus.raftStatus
            var begun: LeaderTerm?
            var ended: LeaderState?
            if let term = shared.leader?.term, !raftStatus.isLeading || raftStatus.term != term.term
            {
                ended = shared.endTerm()
            }
            shared.leadership.note(
                hasLeader: shared.leader != nil
                    || (raftStatus.leader != nil && !raftStatus.isLeading), at: .now)
            if shared.leader == nil, raftStatus.isServing {
                let term = shared.beginTerm(
                    raftStatus.term, consensus.state, configuration, isSuccessor: isSuccessor)
                shared.leader?.task = Task { await self.lead(term) }
                shared.leadership.note(hasLeader: true, at: .now)
                begun = term
            }
            if shared.leader != nil {
                shared.topology.replicationFlags = followers.replicationFlags(
                    beside: configuration, raftStatus)
            }
            leading.store(shared.leader != nil, ordering: .relaxed)
            masters.update(raftStatus, isOwn: shared.leader != nil)
            return (begun, ended, begun != nil && shared.leader?.keys.startRefill() == true)
        }
        if let ended {
            ended.task?.cancel()
            Task(executorPreference: ListingExecutor.shared) {
                _ = self.shared.withLock { $0.discarded.take() }
                MemoryUse.trimHeap()
            }
            growth.endTerm(ended.term)
            logger.warning("lost leadership", metadata: ["term": "\(ended.term.term)"])
            heartbeatApplied.notifyAll()
            shared.stateChanged.notifyAll()
        }
        if let begun {
            logger.info("became leader", metadata: ["term": "\(begun.term)"])
            if needsKeys { refillKeys(begun) }
        }
        masters.raftStatusChanged.notifyAll()
    }

    /// Records the ports after binding them; a `grpcPort` of 0 stands for the default.
    func bound(port: Int, grpcPort: Int) {
        masters.setPorts(http: port, grpc: grpcPort > 0 ? grpcPort : port + PeerAddress.grpcOffset)
        shared.withLock { masters.update(consensus.raftStatus, isOwn: $0.leader != nil) }
    }

    /// Waits until a leader term has ended, or the task is cancelled.
    func waitForEnd(of term: LeaderTerm) async {
        while isCurrent(term), !Task.isCancelled {
            await masters.raftStatusChanged.wait(within: nil) { !isCurrent(term) }
        }
    }

    /// Throws unless this master leads.
    func requireLeadership() throws(ProposalError) {
        guard isLeading else { throw .notLeader(cause: whyNotLeader) }
    }
}
