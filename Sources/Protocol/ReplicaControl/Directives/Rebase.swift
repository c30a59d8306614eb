package import Model

/// Specifies a compaction that changes a replica's base.
package struct Rebase: Sendable, Hashable {
    /// The new base; `nil` makes the replica a full one.
    package var target: Encoding?
    /// Replicas that already have the new base, and can send its table.
    ///
    /// If there are none, the replica scans the shards, and checks every record and the parity.
    package var tableSources: [ReplicaPeer]
    /// Whether files that the current base cannot supply are recorded as lost.
    package var acceptsLoss: Bool
    /// The Unix second after which deleted files are kept; `nil` keeps none.
    package var undoCutoff: UInt64?

    package init(to target: Encoding?, tableSources: [ReplicaPeer] = [], acceptsLoss: Bool = false)
    {
        self.target = target
        self.tableSources = tableSources
        self.acceptsLoss = acceptsLoss
    }
}
