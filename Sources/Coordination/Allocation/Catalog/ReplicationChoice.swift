package import Model

/// The catalog's record of the cluster's default replication.
package struct ReplicationChoice: Sendable, Hashable {
    /// The setting of new volumes for which neither their request nor a rule names one.
    package let setting: ReplicaPlacement
    /// Whether the leader also gives the setting to the volumes that have one copy by default.
    package let coversExisting: Bool

    /// Creates a record; a setting with one copy has nothing to give to existing volumes.
    package init(_ setting: ReplicaPlacement, coversExisting: Bool) {
        self.setting = setting
        self.coversExisting = coversExisting && setting.copies > 1
    }
}
