public import Raft

extension MasterService {
    /// Registers a non-blocking callback for when this master has stopped to join another cluster.
    ///
    /// Only a master that is alone in its cluster and has allocated nothing does so. The caller
    /// must then shut it down, reset its Raft directory and start a new master. Without a callback,
    /// the master stays in its own cluster.
    public func onDeparture(_ body: @escaping @Sendable (Departure) -> Void) {
        core.consensus.onDeparture(body)
    }
}

extension MasterCore {
    /// The problems detected between this master and its peers.
    var peerIssues: [PeerIssue] { consensus.peerIssues }
}
