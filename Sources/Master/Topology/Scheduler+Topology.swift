import Cluster

extension Scheduler {
    /// Tells the topology which volumes jobs have blocked or released, and takes its changed volumes.
    ///
    /// - Returns: Whether there were changed volumes, which the executor must wake up to check.
    mutating func exchangeChanges(with topology: inout Topology) -> Bool {
        for id in takeRestrictionChanges() {
            topology.restrictions[id] = restriction(of: id)
            topology.refresh(id)
        }
        let changed = exchange(&topology.dirty, with: [])
        if !changed.isEmpty { markDirty(changed) }
        topology.isAwaitingSweep = isAwaitingSweep
        return !changed.isEmpty
    }
}
