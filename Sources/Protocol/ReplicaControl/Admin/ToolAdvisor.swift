package import Model

/// What a volume server asks the leader before it answers one of SeaweedFS's tools.
package protocol ToolAdvisor: Sendable {
    /// Has the leader commit a volume's replication setting, and returns the setting for its replicas.
    ///
    /// The result is `nil` if the leader does not know the volume, or predates this call.
    func requestReplication(
        _ replication: ReplicaPlacement, of volume: VolumeID, from url: String
    ) async throws(PeerError) -> ReplicaPlacement?

    /// Returns the versions of the SeaweedFS shells that are connected, as far as the leader says.
    func shellVersions() async -> [String]
}
