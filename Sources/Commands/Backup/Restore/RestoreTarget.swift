import AdminClient
package import AdminDocuments
package import ClusterClient
package import Model
package import ReplicaControl

/// A producer of bytes, which passes them in pieces to the closure that it is given.
package typealias ByteStream = @Sendable (([UInt8]) async throws -> Void) async throws -> Void

/// What a restored file may take the place of, at the moment when the server writes it.
package enum Replaceable: Sendable {
    case absence, damage, absenceOrDamage, anything
}

/// The cluster operations that a restore needs.
package protocol RestoreTarget: ArrivalAccess {
    /// The leader's address, for messages.
    var name: String { get }
    func topologyID() async throws -> String
    /// Raises the masters' counters, so that they issue only ids above `ids`.
    func raise(_ ids: IssuedIDs) async throws
    /// Returns a volume's row in the catalog, or `nil` if there is none.
    func volume(_ id: VolumeID) async throws -> CatalogVolume?
    /// Servers that have room for the replicas of a volume; throws if there are too few.
    func placement(of info: VolumeInfo, excluding servers: [PeerAddress]) async throws
        -> [PeerAddress]
    /// Sends a data file of `info.size` bytes and mounts it; an interrupted transfer is discarded.
    func send(_ info: VolumeInfo, to node: PeerAddress, _ content: @escaping ByteStream)
        async throws
    /// Makes the replica on `node` a member.
    ///
    /// If `node` is `nil`, drops the volume's missing members instead.
    func accept(_ id: VolumeID, on node: PeerAddress?) async throws
    /// Sets the replication of a volume, and waits while the leader makes the replicas.
    func replicate(_ id: VolumeID, as replication: ReplicaPlacement) async throws
    /// Asks the server `node` to read and verify a file, and returns the file's status.
    func stat(_ key: NeedleKey, in volume: VolumeName, on node: PeerAddress) async -> FileStatus
    /// Passes the index of the replica on `node` to `note`; a key's last entry counts.
    ///
    /// The index records a delete until a vacuum.
    func readIndex(
        of volume: VolumeName, on node: PeerAddress, _ note: (NeedleKey, _ isDeleted: Bool) -> Void
    ) async throws
    /// Writes a raw record of format `version` to all members, through the server `node`.
    ///
    /// Returns `false` if nothing was written, because the server found something else than `old`.
    func write(
        _ record: @escaping ByteStream, version: UInt8, to id: VolumeID, on node: PeerAddress,
        replacing old: Replaceable
    ) async throws -> Bool
}
