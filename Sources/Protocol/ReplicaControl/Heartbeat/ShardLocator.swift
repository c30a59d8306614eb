package import Model

/// A ``MasterPeer`` that can also say where shards are.
package protocol ShardLocator: Sendable {
    /// Returns the copies of an encoding's shards on the servers that are connected to the leader.
    func shardLocations(
        of volume: VolumeID, encoding: EncodingID
    ) async throws(PeerError) -> [ShardLocation]
}
