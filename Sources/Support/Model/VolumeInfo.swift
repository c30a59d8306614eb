/// The state of a volume, as a volume server reports it to the master and on its status page.
public struct VolumeInfo: Sendable, Hashable {
    /// The volume's number.
    public var id: VolumeID
    /// The collection; empty for the default one.
    public var collection: String
    /// The replication setting.
    public var replication: ReplicaPlacement
    /// The time to live of the volume's files.
    public var ttl: TimeToLive
    /// Disk type; empty for `hdd`.
    public var diskType: String
    /// The position of the volume's directory in the server's `-dir` list.
    public var diskID: UInt32
    /// The size of the data file in bytes.
    public var size: UInt64
    /// The number of needles in the data file, including deleted and overwritten ones that await
    /// compaction.
    public var fileCount: UInt64
    /// Needles that were replaced or deleted, or have expired, since the last compaction.
    public var deleteCount: UInt64
    /// Bytes of replaced, deleted and expired needles.
    public var deletedByteCount: UInt64
    /// Largest needle key in the volume.
    public var maxKey: NeedleKey
    /// The Unix time of the last write.
    public var modifiedAtSecond: Int64
    /// Format version, 1 to 3.
    public var version: UInt8
    /// The number of times the volume has been compacted.
    public var compactRevision: UInt16
    /// The reason the volume is read-only, or `nil` if it is writable.
    public var readOnlyReason: String?
    /// Whether the volume accepts deletes while it is read-only.
    public var readOnlyCanDelete: Bool

    /// Creates a value whose defaults describe an empty, writable volume.
    public init(
        id: VolumeID, collection: String = "", replication: ReplicaPlacement = .single,
        ttl: TimeToLive = .none, diskType: String = "", diskID: UInt32 = 0, size: UInt64 = 8,
        fileCount: UInt64 = 0, deleteCount: UInt64 = 0, deletedByteCount: UInt64 = 0,
        maxKey: NeedleKey = 0, modifiedAtSecond: Int64 = 0, version: UInt8 = 3,
        compactRevision: UInt16 = 0, readOnlyReason: String? = nil, readOnlyCanDelete: Bool = false
    ) {
        self.id = id
        self.collection = collection
        self.replication = replication
        self.ttl = ttl
        self.diskType = diskType
        self.diskID = diskID
        self.size = size
        self.fileCount = fileCount
        self.deleteCount = deleteCount
        self.deletedByteCount = deletedByteCount
        self.maxKey = maxKey
        self.modifiedAtSecond = modifiedAtSecond
        self.version = version
        self.compactRevision = compactRevision
        self.readOnlyReason = readOnlyReason
        self.readOnlyCanDelete = readOnlyCanDelete
    }

    /// Whether the volume rejects writes.
    public var isReadOnly: Bool { readOnlyReason != nil }

    /// The number of live files.
    public var files: UInt64 { fileCount - min(deleteCount, fileCount) }

    /// The number of files by which replicas can be compared.
    ///
    /// Some servers count expired files as deleted, each at its own time, and others do not.
    package var comparableFiles: UInt64 { ttl.isNone ? files : fileCount }

    /// The bytes of the live files' records, without the superblock of an empty volume.
    package var liveBytes: UInt64 {
        let live = size - min(deletedByteCount, size)
        return live > 8 ? live : 0
    }

    /// Bytes of replaced, deleted and expired needles as a share of all bytes, 0 to 1.
    public var garbageRatio: Double { size > 8 ? Double(deletedByteCount) / Double(size - 8) : 0 }
}
