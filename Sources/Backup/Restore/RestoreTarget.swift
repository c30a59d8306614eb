package import ClusterClient
package import Model

/// Bytes on their way to a server: the closure passes them to its argument, piece by piece.
package typealias ByteStream = @Sendable (([UInt8]) async throws -> Void) async throws -> Void

/// A cluster as a restore writes to it.
package protocol RestoreTarget: Sendable {
    func topologyID() async throws -> String
    /// Makes the masters skip all ids up to these.
    func raise(_ ids: IssuedIDs) async throws
    /// What the catalog has under an id.
    func volume(_ id: VolumeID) async throws -> CatalogVolume?
    /// Servers that have room for the replicas of a volume; throws if there are too few.
    func placement(of info: VolumeInfo, excluding servers: [PeerAddress]) async throws
        -> [PeerAddress]
    /// Sends a data file of `info.size` bytes and mounts it; a transfer that breaks off leaves nothing.
    func send(_ info: VolumeInfo, to node: PeerAddress, _ content: @escaping ByteStream)
        async throws
    /// Makes the replica on `node` a member, or goes on with the connected members.
    func accept(_ id: VolumeID, on node: PeerAddress?) async throws
    /// Sets the replication of a volume, and waits while the leader makes the replicas.
    func replicate(_ id: VolumeID, as replication: ReplicaPlacement) async throws
    /// Has a server read and verify a file.
    func stat(_ key: NeedleKey, in volume: VolumeName, on node: PeerAddress) async -> FileStatus
    /// Writes a record of this format version to all members; `false` if the file exists and may not be replaced.
    func write(
        _ record: @escaping ByteStream, version: UInt8, to id: VolumeID, on node: PeerAddress,
        overwrites: Bool
    ) async throws -> Bool
}
