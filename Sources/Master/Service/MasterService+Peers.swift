public import Raft

extension MasterService {
    /// Registers a non-blocking callback for when this master leaves its cluster for another one.
    ///
    /// A master leaves its cluster only if it is the sole master and has allocated no ids. After
    /// the callback, the caller must shut the master down, reset its Raft directory and start a new
    /// master. Without a callback, the master stays in its own cluster.
    public func onDeparture(_ body: @escaping @Sendable (Departure) -> Void) {
        core.consensus.onDeparture(body)
    }
}
