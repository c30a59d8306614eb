import Allocation
public import Raft
import RaftNode

extension MasterService {
    /// Has `body` called when this master has stopped in order to join another cluster; it must not block.
    ///
    /// The master was alone in its cluster and had allocated nothing. The owner shuts it down, resets its
    /// Raft directory and starts a new one. Without `body` such a master stays where it is.
    public func onDeparture(_ body: @escaping @Sendable (Departure) -> Void) {
        core.raftNode?.onDeparture(body)
    }
}

extension MasterCore {
    /// What is wrong between this master and others.
    var peerIssues: [PeerIssue] { raftNode?.peerIssues ?? [] }

    fileprivate var raftNode: RaftNode<MasterState>? { (consensus as? RaftConsensus)?.node }
}
