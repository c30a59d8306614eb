package import Allocation
package import Model

/// What the masters' flags say about the default replication.
package struct ReplicationFlags: Sendable, Hashable {
    /// The leader's `-defaultReplication`.
    package var given: ReplicaPlacement?
    /// The strongest one of the other masters.
    package var ofFollowers: ReplicaPlacement?
    /// The setting that `-eachDisk` implies, which is never stored and yields to every choice.
    package var implied: ReplicaPlacement?
    /// Whether the leader has heard the flags of all masters.
    package var areComplete = true

    /// Creates the flags of a single master.
    package init(given: ReplicaPlacement? = nil, implied: ReplicaPlacement? = nil) {
        self.given = given
        self.implied = implied
    }

    /// Returns the default replication that applies beside what the catalog has stored.
    package func setting(beside stored: ReplicationChoice?) -> ReplicaPlacement {
        given ?? stored?.setting ?? implied ?? .single
    }
}

extension ClusterMap {
    /// The setting of new volumes for which neither their request nor a rule names one.
    package var defaultReplication: ReplicaPlacement {
        replicationFlags.setting(beside: catalog.replicationChoice)
    }
}
