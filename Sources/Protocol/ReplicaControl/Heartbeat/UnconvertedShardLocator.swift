package import Model

/// A ``MasterPeer`` that can also say where the shards are that SeaweedFS wrote.
package protocol UnconvertedShardLocator: Sendable {
    /// Returns a volume's shards on the servers that are connected to the leader.
    func unconvertedLocations(of volume: VolumeID) async throws(PeerError) -> [ShardLocation]
}
