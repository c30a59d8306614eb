public import Model

/// A request to create an empty volume.
public struct AllocateVolume: Sendable, Hashable {
    /// The id of the new volume.
    public var id: VolumeID
    /// The collection; empty for the default one.
    public var collection: String
    /// The replication setting.
    public var replication: ReplicaPlacement
    /// The time to live of the volume's files.
    public var ttl: TimeToLive
    /// Disk type; empty for `hdd`.
    public var diskType: String
    /// Bytes to reserve on disk; 0 for none.
    public var preallocate: UInt64

    /// Creates a request.
    public init(
        id: VolumeID, collection: String = "", replication: ReplicaPlacement = .single,
        ttl: TimeToLive = .none, diskType: String = "", preallocate: UInt64 = 0
    ) {
        self.id = id
        self.collection = collection
        self.replication = replication
        self.ttl = ttl
        self.diskType = diskType
        self.preallocate = preallocate
    }
}
