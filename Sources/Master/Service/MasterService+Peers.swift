public import Raft

extension MasterService {
    /// Has `body` called when this master has stopped in order to join another cluster; it must not block.
    ///
    /// The master was alone in its cluster and had allocated nothing. The owner shuts it down, resets its
    /// Raft directory and starts a new one. Without `body` such a master stays where it is.
    public func onDeparture(_ body: @escaping @Sendable (Departure) -> Void) {
        core.consensus.onDeparture(body)
    }
}

extension MasterCore {
    /// What is wrong between this master and others.
    var peerIssues: [PeerIssue] { consensus.peerIssues }
}
