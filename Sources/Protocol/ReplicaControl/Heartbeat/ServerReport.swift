public import Model

/// A volume server's complete state, from which its heartbeats are built.
public struct ServerReport: Sendable, Equatable {
    /// Masters assign only keys below this limit; a larger key was chosen by a client.
    public static let masterKeyLimit: NeedleKey = 1 << 63

    /// The server's identity, stable over restarts and moves.
    public var id: String
    /// The `host:port` that other servers connect to.
    public var url: String
    /// The `host:port` that clients connect to.
    public var publicURL: String
    /// The port of the server's gRPC service.
    public var grpcPort: Int
    /// The server's data center; empty for the default.
    public var dataCenter: String
    /// The server's rack; empty for the default.
    public var rack: String
    /// How many volumes each data directory may hold, in the order of ``VolumeInfo/diskID``.
    public var directorySlots: [DirectorySlots]
    /// The volumes that the server is serving.
    package var replicas = ReplicaTable()
    package var condition = ServerCondition()
    /// The total and free bytes by disk type; empty if unknown.
    public var diskSpace: [String: DiskSpace] = [:]
    /// The persistent id of each data directory, in the order of ``directorySlots``.
    ///
    /// An unusable directory has an empty id. The list is empty if only ``id`` is known.
    public var directoryIDs: [String] = []
    /// The paths of the directories, in the same order.
    public var directoryPaths: [String] = []
    /// The volumes that are on disk but are not served yet.
    public var openingVolumes: [VolumeID] = []
    package var level = ProtocolLevel.basic
    /// The name of the server's machine; empty if the host of ``url`` names it.
    package var hostID = ""
    /// A name that servers share if they share all their addresses; empty if it is unknown.
    package var networkID: String?
    package var ownDisk: OwnDisk?
    package var hasObjectStore = false
    /// The room of each directory, in the order of ``directorySlots``.
    package var rooms: [DirectoryRoom] = []
    package var shards = ShardTable()
    package var unconvertedShards: [UnconvertedShardEntry] = []
    /// Why each volume that is or was on the server is missing from ``volumes``.
    package var absences: [VolumeID: Absence] = [:]
    package var requests: RequestCounts?
    package var site = SiteState()

    /// Creates a report.
    public init(
        id: String, url: String, publicURL: String, grpcPort: Int, dataCenter: String = "",
        rack: String = "", directorySlots: [DirectorySlots], volumes: [VolumeInfo]
    ) {
        self.id = id
        self.url = url
        self.publicURL = publicURL
        self.grpcPort = grpcPort
        self.dataCenter = dataCenter
        self.rack = rack
        self.directorySlots = directorySlots
        self.volumes = volumes
    }

    /// The volumes of all replicas, sorted by id; a replica that stays listed keeps its status.
    public var volumes: [VolumeInfo] {
        get { replicas.all.map(\.info) }
        set {
            let old = exchange(&replicas, with: ReplicaTable())
            for info in newValue {
                replicas[info.id] = ListedReplica(
                    info: info, status: old[info.id]?.status,
                    isMarked: old[info.id]?.isMarked ?? false)
            }
        }
    }

    /// Reports a failed directory like one that could not be opened, so that its content is missed.
    package mutating func withdraw(directory number: Int) {
        directoryIDs[number] = ""
        unconvertedShards.removeAll { $0.diskID == number }
        for shard in shards.all where shard.diskID == number { shards[shard.id] = nil }
    }

    /// The statuses of all replicas.
    package var statuses: [VolumeID: ReplicaStatus] {
        replicas.all.reduce(into: [:]) { $0[$1.info.id] = $1.status }
    }

    /// The maximum number of volumes by disk type ("" is `hdd`).
    public var maxVolumes: [String: Int] {
        directorySlots.reduce(into: [:]) { $0[$1.diskType, default: 0] += $1.maxVolumes }
    }
}

/// The volume capacity of one data directory.
public struct DirectorySlots: Sendable, Hashable {
    /// The disk type ("" is `hdd`).
    public var diskType: String
    /// The maximum number of volumes.
    public var maxVolumes: Int

    /// Creates the capacity of a directory.
    public init(diskType: String, maxVolumes: Int) {
        self.diskType = diskType
        self.maxVolumes = maxVolumes
    }
}

/// The combined size of one or more file systems.
public struct DiskSpace: Sendable, Hashable {
    /// The total and the free bytes.
    public var total, free: UInt64

    /// Creates a value from byte counts.
    public init(total: UInt64 = 0, free: UInt64 = 0) {
        self.total = total
        self.free = free
    }
}

/// The leader's response to a ``ServerReport``.
public struct ReportReply: Sendable, Hashable {
    /// The size in bytes above which a volume gets no more assigns.
    public var volumeSizeLimit: UInt64
    /// The cluster's id; a volume server remembers it, and refuses masters of any other cluster.
    public var topologyID: String
    /// The addresses of all known masters.
    public var masters: [String]
    /// Ids of the server's directories that are being drained.
    public var closedDirectories: Set<String>
    package var site = SiteState()
    /// Whether the other site of the mirror may have taken over; see `SiteStanding`.
    package var isSiteInDoubt = false
    /// The number of volume servers in the cluster, as far as the leader counts them.
    package var serverCount = 0

    /// Creates a response.
    public init(
        volumeSizeLimit: UInt64, topologyID: String, masters: [String],
        closedDirectories: Set<String> = []
    ) {
        self.closedDirectories = closedDirectories
        self.volumeSizeLimit = volumeSizeLimit
        self.topologyID = topologyID
        self.masters = masters
    }
}
